// "ddocker create" as a form, with the answer of "ddocker why" beside it.
import { nameFields } from './advice.js';
import { ask, steps } from './api.js';
import { h } from './dom.js';
import { fieldsOf, rowsOf } from './fields.js';
import { remember } from './memory.js';
import { count, empty, facts, gib, hostState, isOpen, problem, section, sentence, size, sum } from './parts.js';
import { quota } from './quota.js';
import { byName, recent, redraw, state, tell } from './state.js';
import { listModels } from './tile.js';
import { explanation } from './why.js';

export function createPage() {
  const form = remember('form', { Ports: '0', Wait: true, Host: '', Model: '', Count: '1' });
  const { oninput, field, select, gpuFields, chosenGPUs } = fieldsOf(form);
  const volumes = rowsOf('volume', [{ key: 'Source', title: 'Name or host path' },
    { key: 'Target', title: 'Container path' }, { key: 'ReadOnly', title: 'Read-only', type: 'checkbox' }]);
  const datasets = rowsOf('dataset', [{ key: 'Name', title: 'Name', options: listDatasets }, { key: 'Version', title: 'Version', placeholder: 'Newest version', inputmode: 'numeric' },
    { key: 'Target', title: 'Container path' }, { key: 'Scratch', title: 'Writable', type: 'checkbox' }]);
  const variables = rowsOf('variable', [{ key: 'Name', title: 'Name' }, { key: 'Value', title: 'Value', verbatim: true }]);
  // The style hides the value. Browsers would offer to save that of a password field.
  const secrets = rowsOf('secret', [{ key: 'Name', title: 'Name' }, { key: 'Secret', title: 'Value', verbatim: true, class: 'secret' }]);
  let finished = {}; // the datasets, volumes and variables, without one that is half typed
  let why = {}, asked = '', typing, progress = '', failure = '', left = false;

  // wants returns the part of a web.Form that decides where the container can run.
  function wants() {
    const { Type, CPUs, Memory, Ports, Time, Host } = form;
    return { ...Type ? { Type } : { CPUs, Memory, GPUs: chosenGPUs() }, Ports, Time, Host, ...finished };
  }

  function finish() {
    finished = { Datasets: datasets.values().filter(d => d.Name && d.Target), Volumes: volumes.values().filter(v => v.Target), Variables: variables.values() };
    setTimeout(redraw); // the event may come from a drawing that removes the field
  }

  // explain asks again only when the choice or the free capacity has changed. Capacity does not help against a lack
  // of rights, and each such refusal is in the audit log.
  function explain() {
    const room = state.now.Hosts.map(host => [host.State, host.FreeMilliCPU, host.FreeMemory, host.Cards.map(card => card.State + card.Container + card.FreeForShares)]);
    const question = JSON.stringify([wants(), !why.denied && [room, sum(state.now.Line, w => w.Count ?? 1)], state.trouble]);
    if (question === asked) return;
    asked = question;
    clearTimeout(typing);
    typing = setTimeout(async () => {
      const outcome = await ask('POST', '/why', { body: wants() }).then(value => ({ value }), error => ({ error: error.message, denied: error.status === 403 }));
      if (question === asked) why = outcome;
      redraw();
    }, 200);
  }

  async function create() {
    const { Image, Name, Command, Wait } = form;
    const warnings = [];
    const lists = { Datasets: datasets.values(), Volumes: volumes.values(), Variables: variables.values(), Secrets: secrets.values().map(({ Name, Secret }) => ({ Name, Value: Secret })) };
    for await (const step of steps('/create', { ...wants(), ...lists, Image, Name, Command, Wait })) {
      if (step.Error) throw new Error(step.Error);
      if (step.Done) return warnings.map(sentence).join(' ');
      if (step.Warning) warnings.push(step.News.trim());
      progress = step.News.trim() || progress;
      redraw();
    }
    throw new Error('the connection was lost: check on the overview whether the container was created');
  }

  async function onsubmit(event) {
    event.preventDefault();
    if (progress) return;
    [progress, failure] = ['Creating…', ''];
    redraw();
    try {
      const warnings = await create();
      tell(warnings, left ? {} : { noticeFor: '#/' });
      for (let i = 0; i < 30 && !state.mine.some(c => c.Name === form.Name); i++) await new Promise(resolve => setTimeout(resolve, 100));
      if (!left) location.hash = '#/';
    } catch (error) {
      [progress, failure] = ['', error.message];
      tell(left ? failure : '');
    }
  }

  const choice = (value, text, detail) => h('label.choice', { key: value },
    h('input', { type: 'radio', name: 'Type', value, checked: form.Type === value }), h('span.grow', text), h('span.soft', detail));

  function view() {
    const settings = recent('/ddocker/settings', 10);
    if (!settings.value) return problem(settings.error);
    const types = settings.value.Types ?? [];
    const free = facts(...listModels().map(m => `${m.free} of ${m.all} ${m.name}`));
    const images = [...new Set(recent('/images/json', 30).value?.flatMap(image => image.RepoTags ?? []))].filter(name => !name.includes('<none>') && !name.startsWith('code.ddocker/'));
    form.Type ??= types[0]?.Name ?? '';
    form.Name ??= freeName();
    explain();
    return h('div.pair.even',
      section('create', 'New container', null, h('form.panel', { oninput, onsubmit },
        h('fieldset', h('legend', 'Type'), free && h('p.soft', 'Free GPUs: ' + free),
          types.map(type => choice(type.Name, type.Name, describeType(type))), choice('', 'Another size')),
        !form.Type && h('div.fields', field('Cores', 'CPUs', { placeholder: 'such as 4' }), field('Memory', 'Memory', { placeholder: 'such as 16g' })),
        !form.Type && gpuFields(['', 'No GPU']),
        h('div.fields', field('Image', 'Image', { required: true, list: 'images', placeholder: 'Pick or type an image' }),
          field('Name', 'Name', { required: true, pattern: '[a-zA-Z0-9][a-zA-Z0-9_.\\-]+', title: 'Two or more letters, digits and _ . -' })),
        h('datalist', { id: 'images' }, images.map(value => h('option', { value }))),
        field('Command (optional)', 'Command', { placeholder: "The image's default" }),
        h('div.fields', select('Host', 'Host', [['', 'Any host'], ...state.now.Hosts.map(host => [host.Name, host.Name + (isOpen(host) ? '' : ` (${hostState(host)})`)])]),
          field('Time needed (optional)', 'Time', { placeholder: 'such as 8h or 3d' })),
        h('div.stack', { onchange: finish, onclick: finish },
          askDatasets() && datasets.view('Datasets', 'A dataset is read-only. Tick Writable for programs that write beside their data: ' +
            'the container gets a layer for its changes, which is thrown away when it stops.'),
          volumes.view('Volumes', 'Files in a volume outlast the container. Give a name such as work, which is created if needed, or a path on the hosts such as /shared.'),
          variables.view('Variables', 'Environment variables of the container.')),
        secrets.view('Secrets', 'Variables such as HF_TOKEN, whose values are kept out of images. This page does not store the values or show them again.'),
        h('div', field('Number of ports', 'Ports', { type: 'number', min: 0, max: 1000, required: true, 'aria-describedby': 'ports' }),
          h('p.soft.help', { id: 'ports' }, 'The cluster picks this many ports of the host, such as 25000, and publishes each under the same number in the container. ' +
            'Anyone on the network can reach them. Jupyter, TensorBoard and ssh need no published port.')),
        h('label', h('input', { type: 'checkbox', name: 'Wait', checked: form.Wait }), ' Wait in the queue if the resources are not free'),
        h('div', h('button.primary', { 'aria-disabled': progress !== '' }, 'Create'), ' ', h('span.soft', { role: 'status' }, progress),
          h('div', { role: 'alert' }, problem(nameFields(failure)))))),
      section('why', 'Where it would run', null, quota(), why.value ? h('div.panel', explanation(why.value, nameFields)) : problem(nameFields(why.error)) || empty('Asking…')));
  }

  finish();
  return { title: 'New container', view, leave: () => { left = true; } };
}

// askDatasets returns the versions that the user may read.
const askDatasets = () => recent('/ddocker/datasets', 30).value;

// listDatasets offers each dataset that has files, the user's own first.
function listDatasets() {
  const isOwn = d => !d.owner || d.owner === state.now.User;
  const versions = askDatasets().filter(d => d.digest).sort((a, b) => isOwn(b) - isOwn(a) || byName(a.owner, b.owner) || byName(a.name, b.name) || a.version - b.version);
  const newest = new Map(versions.map(d => [isOwn(d) ? d.name : `${d.owner}/${d.name}`, d]));
  return [['', newest.size ? 'Choose a dataset' : 'None yet: see "ddocker dataset create"'], ...[...newest].map(([name, d]) => [name, `${name} (version ${d.version}, ${size(d.bytes)})`])];
}

function describeType({ Cores, Memory, GPUs, Share }) {
  const gpus = [...new Set(GPUs)].map(model => `${Share ? gib(Share) + ' GiB of one' : GPUs.filter(one => one === model).length + '×'} ${model || 'GPU'}`);
  return facts(Cores && count(Cores, 'core'), Memory && gib(Memory) + ' GiB', ...gpus);
}

function freeName() {
  const taken = new Set(state.mine.map(c => c.Name));
  const start = state.now.User.replace(/[^\w.-]|^[_.-]/g, 'x') + '_';
  let n = 1;
  while (taken.has(start + n)) n++;
  return start + n;
}
