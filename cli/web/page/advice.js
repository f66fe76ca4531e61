// The cluster's advice names the flags of commands. In a form, it has to name the fields.
import { count, facts } from './parts.js';

const fields = {
  '--cpus': 'Cores', '-m': 'Memory', '--memory': 'Memory', '--time': 'Time needed', '--node': 'Host', '--name': 'Name', '--ports': 'Number of ports',
  '--wait': 'Wait in the queue', '--data': 'Datasets', '-v': 'Volumes', '-e': 'Variables', '--secret': 'Secrets', '--gpus': 'GPU model',
};

// describeGPUs takes a value of --gpus, such as 2 or 1:'TITAN Xp',share=8g.
function describeGPUs(value) {
  const [, n, model] = value.replaceAll("'", '').match(/^(\d*)(?::([^,]+))?/);
  const share = value.match(/share=([\w.]+)/)?.[1];
  return facts(model ? `${n} × ${model}` : count(+n || 1, 'GPU'), share && (share === 'SIZE' ? 'a share' : 'a share of ' + share));
}

const rewordings = [
  [/ \((in docker and compose, )?the label [^)]*\)/g, () => ''],
  [/\b(?:add|use|write) --gpus ((?:'[^']*'|[\w:=>]|[.,](?=\w))+)/g, (_, value) => `ask for ${describeGPUs(value)} under "Another size"`],
  [/\badd (--cpus|-m) (\w+)/g, (_, flag, value) => `set "${fields[flag]}" to ${value} under "Another size"`],
  [/\badd (--time|--node) ([\w.-]*\w)/g, (_, flag, value) => `set "${fields[flag]}" to ${value}`],
  [/(?<=[ (])-e (\w+=\w+)/g, (_, variable) => 'the variable ' + variable],
  [/(?<!as in )(?<=[ (])(--?[a-z]+)(?![\w-])(?: NAME:\/\w+)?/g, (all, flag) => (fields[flag] ? `"${fields[flag]}"` : all)],
];

// nameFields leaves what is between double quotes alone: a whole command, or what the user has typed.
export function nameFields(text = '') {
  const reword = prose => rewordings.reduce((words, [pattern, better]) => words.replace(pattern, better), prose);
  return text.split(/("[^"]*")/).map(part => (part.startsWith('"') ? part : reword(part))).join('');
}
