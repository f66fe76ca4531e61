// Requests to "ddocker web". The key is kept in localStorage, which browsers separate by port, unlike cookies.

let key = '';

// takeKey moves the key out of the address. One of an earlier run must not replace the key of the other tabs.
export async function takeKey() {
  const [, secret] = location.hash.match(/^#(?:key|ticket)=(\w+)/) ?? [];
  if (secret) history.replaceState(null, '', '#/');
  const checked = secret && await send('POST', '/key', { secret }).then(answer => answer.json(), () => '');
  key = checked || key;
  try {
    if (checked) localStorage.key_of_page = checked;
    key = localStorage.key_of_page ?? key;
  } catch {
    // Storage is turned off: the key lasts until the page is loaded again.
  }
}

async function send(method, path, { body, signal, secret = key } = {}) {
  let answer;
  try {
    answer = await fetch(path, { method, signal, body: JSON.stringify(body), credentials: 'omit', headers: { Authorization: 'Bearer ' + secret } });
  } catch {
    throw new Error('"ddocker web" does not answer: start it again, and open the address that it prints');
  }
  if (answer.ok) return answer;
  const { message } = await answer.json().catch(() => ({ message: answer.statusText }));
  throw Object.assign(new Error(message), { status: answer.status, kind: answer.headers.get('Ddocker-Refusal') });
}

export async function ask(method, path, options) {
  const text = await (await send(method, '/api' + path, options)).text();
  return text && JSON.parse(text);
}

// download has the browser save a file, and throws if that breaks off. The address that it gets for the key works once.
export async function download(path) {
  const href = await ask('POST', '/download' + path);
  const save = () => Object.assign(document.createElement('a'), { href, download: '' }).click();
  const error = await new Promise(ended => stream(href, { message: save, ended }));
  if (error) throw new Error(`the download has failed: ${error}`);
}

// steps yields the lines of a long answer as they come.
export async function* steps(path, body) {
  const reader = (await send('POST', '/api' + path, { body })).body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = '', part; !(part = await reader.read()).done;) {
    const lines = (rest + part.value).split('\n');
    rest = lines.pop();
    for (const line of lines) yield JSON.parse(line);
  }
}

// stream opens a WebSocket. output(bytes, shown) must call shown when it can take more. ended gets an error's
// sentence or '', unless the stream was closed here.
export function stream(path, { opened, output, message, ended }) {
  const socket = new WebSocket(`ws://${location.host}/api${path}`, key);
  const send = data => socket.readyState === WebSocket.OPEN && socket.send(data);
  let error = '';
  socket.binaryType = 'arraybuffer';
  socket.onopen = opened;
  // Not wasClean: that is false if a message of the page was still under way at the server's normal close.
  socket.onclose = event => ended(error || (event.code === 1000 ? '' : 'the connection was lost'));
  socket.onmessage = ({ data }) => {
    if (typeof data !== 'string') return output(new Uint8Array(data), () => send('{"Shown":true}'));
    const value = JSON.parse(data);
    if (value.Error) error = value.Error;
    else message(value);
  };
  return {
    send,
    close() {
      socket.onclose = socket.onmessage = null;
      socket.close();
    },
  };
}
