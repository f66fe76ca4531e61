// A container's log as plain text, which the browser can search and read aloud.
import { stream } from './api.js';
import { redraw } from './state.js';

const mostLines = 5000;
const longestLine = 4000; // characters; the rest goes to the next line
const firstPause = 2000, longestPause = 60_000; // before a log is asked for again
const controls = /\x1b\[[0-?]*[ -/]*[@-~]|\x1b\][^\x07\x1b]*(\x07|\x1b\\)|\x1b[ -/]*[0-~]|[\0-\x08\x0b-\x1f\x7f]/g;

// Progress bars write over their line: only the last state counts.
const plain = line => line.split('\r').map(part => part.replace(controls, '')).findLast(Boolean) ?? '';

// showLog returns a screen whose follow must be called at each drawing. Its ended is '' or a sentence, as that of a terminal.
export function showLog(id) {
  const element = Object.assign(document.createElement('pre'), { className: 'screen', tabIndex: 0, role: 'log' });
  const last = element.appendChild(document.createElement('div'));
  let decoder, open, lines, drawing;
  let connection, shownRun, isOutdated, failure, endedAt, pause = firstPause;

  function noteCut() {
    if (log.isCut) return;
    log.isCut = true;
    redraw();
  }

  function draw() {
    const follows = element.scrollTop + element.clientHeight >= element.scrollHeight - 24;
    if (isOutdated) element.replaceChildren(last);
    isOutdated = false;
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
    pause = firstPause;
    drawing ??= setTimeout(draw, 150);
    shown();
  }

  function ended(error) {
    [connection, failure, endedAt] = [null, error, performance.now()];
    redraw();
  }

  // connect leaves the old lines on the screen until the new ones come: the host may be down.
  function connect(run) {
    clearTimeout(drawing);
    [decoder, open, lines, drawing] = [new TextDecoder(), '', [], null];
    [shownRun, isOutdated, failure] = [run, true, ''];
    connection = stream('/logs/' + id, { output, message: noteCut, ended });
  }

  // A stream ends with the program's run, or with the connection. Run is any value that changes with each start.
  function follow(run, runs) {
    const lacksLines = runs || failure;
    if (!connection && run !== shownRun) {
      connect(run);
    } else if (!connection && lacksLines && performance.now() - endedAt > pause) {
      pause = Math.min(2 * pause, longestPause);
      connect(run);
    }
    log.ended = connection ? '' : failure || (runs ? '' : 'the log ends here');
  }

  const log = { element, hint: 'The newest lines, as they come.', follow, close: () => connection?.close() };
  return log;
}
