// A shell in a container, on xterm.js, which is loaded when it is first needed.
import { stream } from './api.js';
import { redraw } from './state.js';

const piece = 16 << 10; // bytes of a message: the server takes no long ones

// xterm.js makes style elements and style attributes, which the Content-Security-Policy forbids. So while a terminal
// is open, this function makes the document's elements, and they pass both to the CSS object model instead.
function createElement(tag) {
  const element = Document.prototype.createElement.call(document, tag === 'style' ? 'template' : tag);
  if (tag !== 'style') return Object.assign(element, { setAttribute });
  const sheet = new CSSStyleSheet();
  document.adoptedStyleSheets.push(sheet);
  return Object.defineProperty(element, 'textContent', { set: text => sheet.replaceSync(text) });
}

function setAttribute(name, value) {
  if (name === 'style') this.style.cssText = value;
  else Element.prototype.setAttribute.call(this, name, value);
}

// isBusy reports whether a program of the user may be running.
const isBusy = screen => screen.isUsed && !screen.ended;

async function run(screen, id, ended, closed) {
  const { element } = screen;
  const [{ Terminal }, { FitAddon }] = await Promise.all([import('./xterm/xterm.mjs'), import('./xterm/addon-fit.mjs')]);
  if (closed.aborted) return;
  const { fontFamily, backgroundColor, color } = getComputedStyle(element);
  document.createElement = createElement;
  const terminal = new Terminal({
    fontFamily, fontSize: 14, scrollback: 5000, minimumContrastRatio: 4.5,
    theme: { background: backgroundColor, foreground: color },
  });
  const fit = new FitAddon();
  terminal.loadAddon(fit);
  terminal.open(element.appendChild(document.createElement('div')));
  fit.fit();
  const resize = () => shell.send(JSON.stringify({ Rows: terminal.rows, Columns: terminal.cols }));
  const shell = stream('/terminal/' + id, { opened: resize, output: (bytes, shown) => terminal.write(bytes, shown), ended });
  terminal.onResize(resize);
  terminal.onBinary(text => shell.send(Uint8Array.from(text, c => c.charCodeAt(0))));
  terminal.onData(text => {
    const bytes = new TextEncoder().encode(text);
    for (let at = 0; at < bytes.length; at += piece) shell.send(bytes.subarray(at, at + piece));
  });
  terminal.onKey(() => { screen.isUsed = true; });
  element.addEventListener('paste', () => { screen.isUsed = true; }, { capture: true });
  terminal.attachCustomKeyEventHandler(event => !(event.shiftKey && event.key === 'Tab'));
  terminal.focus();
  const sizes = new ResizeObserver(() => fit.fit());
  sizes.observe(element);
  // Ctrl-W deletes a word in a shell, but closes the tab here.
  addEventListener('beforeunload', event => (isBusy(screen) || element.contains(document.activeElement)) && event.preventDefault(), { signal: closed });
  closed.onabort = () => {
    sizes.disconnect();
    shell.close();
    terminal.dispose();
    delete document.createElement;
    document.adoptedStyleSheets = [];
  };
}

export function showTerminal(id) {
  const closing = new AbortController();
  const screen = {
    element: Object.assign(document.createElement('div'), { className: 'screen shell' }),
    hint: 'Shift+Tab moves the focus out of the terminal. The shell ends when you leave this page.',
    mayClose: () => !isBusy(screen) || confirm('Leave the terminal? The shell ends, and so does any program that runs in it.'),
    close: () => closing.abort(),
  };

  function ended(error) {
    screen.ended = error || 'the shell has ended';
    redraw();
  }

  run(screen, id, ended, closing.signal).catch(error => ended(error.message));
  return screen;
}
