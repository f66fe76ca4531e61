// Views describe elements with h(). patch() changes only what differs, so that focus, selection and what
// was typed outlast an update. Strings always become text, never HTML.

// h('a.button', {href}, 'text', ...) describes an element. Children that are false, null or '' are left out.
// Besides attributes and on... handlers there are: key, which identifies it among its siblings; vars, its CSS
// variables; and own, an element that stands here and is left alone.
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split('.');
  const props = children[0]?.constructor === Object && !children[0].tag ? children.shift() : {};
  props.class = [...classes, props.class].filter(Boolean).join(' ') || null;
  return { tag, props, children };
}

const shown = new WeakMap(); // the description of each node

export function patch(parent, children) {
  const old = new Map([...parent.childNodes].map(node => [shown.get(node)?.key, node]));
  const nodes = [children].flat(Infinity).flatMap((view, i) => {
    if (!view && view !== 0) return [];
    const key = `${view.tag} ${view.props?.key ?? i}`;
    const node = view.props?.own ?? old.get(key) ?? create(view, parent);
    old.delete(key);
    const was = shown.get(node)?.view;
    if (was !== view && !view.props?.own) update(node, view, was?.props ?? {});
    shown.set(node, { key, view });
    return [node];
  });
  const staying = new Set(nodes);
  for (const node of [...parent.childNodes]) if (!staying.has(node)) node.remove();
  const focused = document.activeElement;
  let next = parent.firstChild;
  for (const node of nodes) {
    if (node === next) next = node.nextSibling;
    else parent.insertBefore(node, next);
  }
  if (focused !== document.activeElement) focused?.focus({ preventScroll: true }); // it was moved
}

function create({ tag }, parent) {
  if (!tag) return new Text();
  return tag === 'svg' || parent instanceof SVGElement ? document.createElementNS('http://www.w3.org/2000/svg', tag) : document.createElement(tag);
}

function update(node, view, was) {
  if (!view.tag) {
    node.data = view;
    return;
  }
  for (const name in { ...was, ...view.props }) {
    const value = view.props[name];
    if (value === was[name] || name === 'key') continue;
    if (name.startsWith('on')) node[name] = value;
    else if (name === 'vars') for (const v in value) node.style.setProperty('--' + v, value[v]);
    else if (value === false || value == null) node.removeAttribute(name);
    else node.setAttribute(name, value);
  }
  patch(node, view.children);
}
