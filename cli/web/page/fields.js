// The fields that the forms share. A form keeps their values in one object, by their names.
import { h } from './dom.js';
import { remember } from './memory.js';
import { sum } from './parts.js';
import { redraw } from './state.js';
import { listModels } from './tile.js';

export const plainText = { autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false' };

// fieldsOf returns the functions that describe the fields of a form, and the handler that keeps what is typed.
export function fieldsOf(form) {
  function oninput({ target }) {
    if (target.name) form[target.name] = target.type === 'checkbox' ? target.checked : target.value.trim();
    redraw();
  }

  const field = (title, name, props) => h('label.field', { key: name }, h('span', title), h('input', { name, value: form[name], ...plainText, ...props }));
  const select = (title, name, options) => h('label.field', { key: name }, h('span', title),
    h('select', { name }, options.map(([value, text]) => h('option', { key: value, value, selected: form[name] === value }, text))));

  // gpuFields offers the cluster's models after the first choices. The value of a model is its conditions in --gpus.
  function gpuFields(...first) {
    const models = listModels(), whole = models.filter(m => !m.card.Profile);
    const choice = (value, name, list) => [value, `${name} (${sum(list, m => m.free)} of ${sum(list, m => m.all)} free)`];
    const conditions = ({ name, card }) => (card.Profile ? `,mig=${card.Profile},model=${card.Model}` : ',model=' + name);
    const options = [...first, whole.length > 1 && choice('any', 'Any model', whole), ...models.map(m => choice(conditions(m), m.name, [m])), ['typed', 'As in --gpus…']];
    return h('div.fields', select('GPU model', 'Model', options.filter(Boolean)),
      form.Model === 'typed' ? field('GPUs', 'GPUs', { required: true, placeholder: 'such as 2,mem>=20g' })
        : !first.some(([value]) => value === form.Model) && [field('Number of GPUs', 'Count', { type: 'number', min: 1, required: true }),
          field('Share of one GPU', 'Share', { placeholder: 'whole, or such as 8g' })]);
  }

  // chosenGPUs returns the value of --gpus.
  function chosenGPUs() {
    const share = form.Share ? ',share=' + form.Share : '';
    return { '': '', none: '0', any: form.Count + share, typed: form.GPUs ?? '' }[form.Model] ?? (form.Count || 1) + form.Model + share;
  }

  return { oninput, field, select, gpuFields, chosenGPUs };
}

// rowsOf returns a list of fields to which the user adds rows. A column has the key of its value in a row, a title,
// and attributes. One with options, a function that returns [value, text] for each, is a choice.
// The value with the key Secret never becomes an attribute.
export function rowsOf(thing, columns) {
  const rows = remember(thing + ' rows', {}); // by a number that outlasts the removal of other rows
  let lastKey = Math.max(0, ...Object.keys(rows));

  function add({ target }) {
    rows[++lastKey] = {};
    redraw();
    target.closest('fieldset').querySelector('.entry:last-of-type :is(input, select)').focus();
  }

  function remove(key, button) {
    button.closest('fieldset').querySelector(':scope > button').focus();
    delete rows[key];
    redraw();
  }

  function input(row, place, { key, title, verbatim, options, ...props }) {
    const ticks = props.type === 'checkbox';
    const oninput = ({ target }) => { row[key] = ticks ? target.checked : verbatim ? target.value : target.value.trim(); };
    const label = `${title} of ${thing} ${place}`;
    if (options) return h('select', { 'aria-label': label, oninput }, options().map(([value, text]) => h('option', { key: value, value, selected: row[key] === value }, text)));
    const shown = ticks ? { checked: row[key] } : { placeholder: title, value: key !== 'Secret' && row[key] };
    const element = h('input', { 'aria-label': label, oninput, ...shown, ...plainText, ...props });
    return ticks ? h('label', element, ' ', title) : element;
  }

  return {
    values: () => Object.values(rows).filter(row => Object.values(row).some(Boolean)).map(row => ({ ...row })),
    view: (title, help) => h('fieldset', h('legend', title), h('p.soft', help),
      Object.entries(rows).map(([key, row], i) => h('div.entry.field', { key: 'row ' + key }, columns.map(column => input(row, i + 1, column)),
        h('button', { type: 'button', 'aria-label': `Remove ${thing} ${i + 1}`, onclick: ({ target }) => remove(key, target) }, '×'))),
      h('button', { key: 'add', type: 'button', onclick: add }, 'Add a ' + thing)),
  };
}
