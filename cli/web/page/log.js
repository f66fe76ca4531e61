// A container's log as plain text, which the browser can search and read aloud.
import { stream } from './api.js';
import { redraw } from './state.js';

const mostLines = 5000;
const longestLine = 4000; // characters; the rest goes to the next line
const controls = /\x1b\[[0-?]*[ -/]*[@-~]|\x1b\][^\x07\x1b]*(\x07|\x1b\\)|\x1b[ -/]*[0-~]|[\0-\x08\x0b-\x1f\x7f]/g;

// Progress bars write over their line: only the last state counts.
const plain = line => line.split('\r').map(part => part.replace(controls, '')).findLast(Boolean) ?? '';

export function showLog(id, ended) {
  const element = Object.assign(document.createElement('pre'), { className: 'screen', tabIndex: 0, role: 'log' });
  const last = element.appendChild(document.createElement('div'));
  const decoder = new TextDecoder();
  let open = '', lines = [], drawing;

  function noteCut() {
    if (log.isCut) return;
    log.isCut = true;
    redraw();
  }

  function draw() {
    const follows = element.scrollTop + element.clientHeight >= element.scrollHeight - 24;
    last.before(...lines.map(line => Object.assign(document.createElement('div'), { textContent: plain(line) + '\n' })));
    last.textContent = plain(open);
    if (element.childElementCount > mostLines) noteCut();
    for (let n = element.childElementCount; n > mostLines; n--) element.firstChild.remove();
    if (follows) element.scrollTop = element.scrollHeight;
    lines = [];
    drawing = null;
  }

  function output(bytes, shown) {
    lines.push(...(open + decoder.decode(bytes, { stream: true })).split('\n'));
    open = lines.pop();
    if (open.length > longestLine) open = open.slice(open.lastIndexOf('\r', open.length - 2) + 1);
    for (; open.length > longestLine; open = open.slice(longestLine)) lines.push(open.slice(0, longestLine));
    lines.splice(0, lines.length - mostLines);
    drawing ??= setTimeout(draw, 150);
    shown();
  }

  const log = { element, hint: 'The newest lines, as they come.', close: stream('/logs/' + id, { output, message: noteCut, ended }).close };
  return log;
}
