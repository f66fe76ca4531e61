// What a container runs and mounts, its size, and the ways into it.
import { h } from './dom.js';
import { count, entry, facts, memory, model, problem, section, sum, shareUse } from './parts.js';
import { listPublished } from './services.js';
import { recent, redraw, state, tell } from './state.js';
import { findShare } from './tile.js';

export const quote = word => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);

let copied = ''; // the line whose button says so

async function copy(line) {
  try {
    await navigator.clipboard.writeText(line);
  } catch {
    return tell('the browser does not let this page copy: select the line and copy it yourself');
  }
  copied = line;
  redraw();
  setTimeout(() => { copied = copied === line ? '' : copied; }, 2000);
}

export const copyable = line => h('p.line', h('code', line), h('button', { onclick: () => copy(line), 'aria-label': 'Copy ' + line }, copied === line ? 'Copied' : 'Copy'));

function describeCores({ NanoCPUs, CpusetCpus }) {
  const pinned = CpusetCpus ? sum(CpusetCpus.split(',').map(range => range.split('-')), ([first, last = first]) => last - first + 1) : 0;
  const cores = NanoCPUs / 1e9 || pinned;
  return cores ? count(cores, 'core') : 'no limit on cores';
}

const describeMemory = bytes => (bytes ? `${memory(bytes)} of memory` : 'no limit on memory');
const describeMount = m => `${m.Name || m.Source || m.Type} → ${m.Destination}${m.RW ? '' : ' (read-only)'}`;
const describeDataset = d => `${d.Dataset} → ${d.Target} (${d.Scratch ? 'writes are thrown away' : 'read-only'})`;

function setup(c, is, record) {
  const gpus = (c.host.Cards ?? []).filter(card => card.Container === c.Name || findShare(card, c.Name))
    .map(card => `GPU ${card.Index} (${model(card)})` + (findShare(card, c.Name) ? `, share: ${shareUse(findShare(card, c.Name))}` : ''));
  const mounts = (is.Mounts ?? []).toSorted((a, b) => a.Destination.localeCompare(b.Destination));
  return section('details', 'Details', null, h('dl.panel',
    !record?.Command && entry('Command', copyable(is.Command.map(quote).join(' '))),
    entry('Resources', facts(describeCores(is), describeMemory(is.Memory)), gpus.map(gpu => h('p', gpu))),
    is.AutoRemove && entry('At its end', 'It has --rm, so it is deleted with its files, logs and anonymous volumes. A stop deletes it too.'),
    is.Datasets && entry('Datasets', is.Datasets.map(d => h('p', describeDataset(d)))),
    entry('Mounts', mounts.length ? mounts.map(m => h('p', describeMount(m))) : `No ${is.Datasets ? 'others' : 'mounts'}: the container's files are lost when it is removed.`)));
}

function connect(c, is) {
  const published = listPublished(c), host = c.Name + '.ddocker';
  return section('connect', 'Connect', h('span.soft', 'Type these on your own machine'), h('dl.panel',
    entry('Shell', copyable('ddocker exec ' + c.Name)),
    entry('Jupyter, ports', copyable('ddocker forward ' + c.Name)),
    entry('Set up ssh once', copyable('ddocker ssh --install')),
    entry('ssh', copyable('ssh ' + host)),
    entry('VS Code', copyable(`code --remote ssh-remote+${host} ${quote(is.WorkingDir || '/')}`)),
    published.slice(0, 8).map(({ address, port }) => entry('Published port', copyable(address), h('p.soft', `leads to port ${port} of the container`))),
    published.length > 8 && entry('More ports', copyable('ddocker port ' + c.Name))));
}

export const askDetails = (c, seconds = 30) => recent('/details/' + c.ID, seconds, c.State);

// details leaves out the command if the page shows it in a member's record.
export function details(c, record) {
  const { value: is, error } = askDetails(c);
  if (!is) return problem(error);
  return [setup(c, is, record), c.State === 'running' && c.Owner === state.now.User && connect(c, is)];
}
