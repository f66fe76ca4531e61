// What the user has typed or chosen on a page. It belongs to the entry in the browser's history, so Back and a reload
// bring it back, and a link begins afresh.

let address, choices = {};

// remember returns the object in which a page keeps some choices. A field called Secret is never stored.
export const remember = (name, fresh) => (choices[name] ??= fresh);

export function loadChoices() {
  [address, choices] = [location.hash, history.state ?? {}];
}

export function saveChoices() {
  const text = JSON.stringify(choices, (name, value) => (name === 'Secret' ? undefined : value));
  if (location.hash !== address || text === JSON.stringify(history.state)) return;
  try {
    history.replaceState(JSON.parse(text), '');
  } catch {
    // Safari limits how often that may be done. The next drawing tries again.
  }
}
