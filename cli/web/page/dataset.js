// A dataset's versions, and the files of one.
import { h } from './dom.js';
import { remember } from './memory.js';
import { badge, clock, count, downloadButton, empty, facts, problem, section, size } from './parts.js';
import { recent, redraw } from './state.js';

// nameVersion returns how routes name an entry of the list of datasets.
export const nameVersion = d => encodeURIComponent(`${d.owner ? d.owner + '/' : ''}${d.name}@${d.version}`);

export const hasFiles = d => d.hosts?.length > 0;

// datasetPage takes NAME, or OWNER and NAME.
export function datasetPage(...parts) {
  const name = parts.join('/');
  const chosen = remember('files', { version: 0, folders: [] });

  function open(version, folders) {
    Object.assign(chosen, { version, folders });
    redraw();
  }

  const versionRow = d => h('li', { key: d.id },
    h('div.grow', h('b', `${d.name}@${d.version}`), ' ', d.partial && badge('partial'),
      h('p.soft', facts(hasFiles(d) ? `${count(d.files, 'file')}, ${size(d.bytes)}` : 'no files', 'created ' + clock(d.created), d.job && 'output of job ' + d.job)), problem(d.failure)),
    hasFiles(d) && h('div.buttons', h('button', { onclick: () => open(d.version, []), 'aria-label': 'Open version ' + d.version }, 'Open'),
      downloadButton('Download', '/dataset/' + nameVersion(d), 'Download version ' + d.version)));

  function files(d) {
    const { folders } = chosen;
    const at = path => nameVersion(d) + '?' + new URLSearchParams({ path: path.join('/') });
    const { value, error } = recent('/files/' + at(folders), 60, d.id);
    const row = file => {
      const base = file.path.split('/').at(-1), path = [...folders, base];
      return h('li', { key: base },
        h('div.grow', file.isDirectory ? h('button', { onclick: () => open(d.version, path) }, base + '/') : base, file.target && ' → ' + file.target),
        !file.isDirectory && h('span.when', size(file.bytes)), downloadButton('Download', '/dataset/' + at(path), 'Download ' + base));
    };
    return section('files', [`${d.name}@${d.version}`, ...folders].join('/'), folders.length > 0 && h('button', { onclick: () => open(d.version, folders.slice(0, -1)) }, 'Up'),
      problem(error), value && h('ul.rows.panel', value.Files.map(row), value.HasMore && h('li.soft', { key: '/' }, 'There are more files: "ddocker dataset ls NAME:PATH" lists them all.')));
  }

  function view() {
    const { value, error } = recent('/ddocker/datasets?' + new URLSearchParams({ name }), 30);
    if (!value?.length) return problem(error) || empty(value ? `There is no dataset ${name}.` : 'Asking the cluster…');
    const versions = value.toSorted((a, b) => b.version - a.version), shown = versions.find(d => d.version === chosen.version) ?? versions.find(hasFiles);
    return [shown && files(shown), section('versions', 'Versions', null, h('ul.rows.panel', versions.map(versionRow)))];
  }

  return { title: name, view };
}
