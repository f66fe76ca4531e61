// What has made the results of a member, or of all members of a job, and the job's output.
import { hasFiles, nameVersion } from './dataset.js';
import { copyable, quote } from './details.js';
import { h } from './dom.js';
import { askSeldom } from './jobs.js';
import { badge, clock, count, downloadButton, entry, facts, problem, section, size } from './parts.js';
import { byName, recent } from './state.js';

const fewKinds = 4; // of a fact in which members differ

export const askRecords = (job, member) => askSeldom(`/records/${job.Name}`, job, { member, isPartial: answer => answer.Problem });

const distinct = list => [...new Set(list.filter(Boolean))];
const few = list => (list.length > fewKinds ? [...list.slice(0, fewKinds - 1), `and ${list.length - fewKinds + 1} more`] : list);

const describeImage = r => facts(r.Image, r.ImageID?.replace('sha256:', '').slice(0, 12));
const describeCommit = r => r.GitCommit && r.GitCommit.slice(0, 12) + (r.GitDirty ? ', with uncommitted changes' : '');
const describeCode = r => r.Code?.replace('sha256:', '').slice(0, 12);
const describeSize = ({ Resources: { Cores, MemoryBytes } = {} }) => facts(Cores && count(Cores, 'core'), MemoryBytes && size(MemoryBytes));
const describeVariables = r => Object.entries(r.Variables ?? {}).map(([name, value]) => `${name}=${quote(value)}`).join(' ');
const describeAttempt = a => facts(`${a.Host}, ${clock(a.StartedTime)}`, a.ExitCode !== undefined && `exit code ${a.ExitCode}`, a.Cause);
const describeGPUs = r => distinct(r.GPUs ?? []).map(name => `${r.GPUs.filter(one => one === name).length} × ${name}`).join(', ');

// fact shows what describe says about the records: once if they agree, or else each text with its number of members.
function fact(title, records, describe) {
  const texts = records.map(describe), kinds = distinct(texts);
  const line = text => (kinds.length === 1 ? text : [text, h('span.soft', ` (${count(texts.filter(one => one === text).length, 'member')})`)]);
  return kinds.length > 0 && entry(title, few(kinds.map(line)).map(one => h('p', one)));
}

// command shows the words that all members share.
function command(records) {
  const all = records.map(r => r.Command).filter(Boolean);
  if (all.length === 0) return null;
  const isShared = i => all.every(words => words[i] === all[0][i]);
  const longest = all.reduce((a, b) => (b.length > a.length ? b : a));
  if (longest.every((_, i) => isShared(i))) return entry('Command', copyable(longest.map(quote).join(' ')));
  return entry('Command', h('p.line', h('code', longest.map((word, i) => (isShared(i) ? quote(word) : '…')).join(' '))),
    h('p.soft', 'Members differ at the dots. Each has its own record.'));
}

function values(records) {
  const names = distinct(records.flatMap(r => Object.keys(r.Values ?? {})));
  const describe = name => few(distinct(records.map(r => r.Values?.[name] === '' ? '""' : r.Values?.[name]))).join(', ').replace(/, (and \d+ more)$/, ' $1');
  return names.length > 0 && entry('Values', names.map(name => h('p', `${name} = ${describe(name)}`)));
}

function times(records) {
  const sorted = field => records.map(r => r[field]).filter(Boolean).sort((a, b) => new Date(a) - new Date(b));
  const isOver = records.every(r => !['waits', 'runs'].includes(r.State));
  const moment = (word, time) => time && h('p', h('time', { datetime: time, title: new Date(time).toString() }, `${word} ${clock(time)}`));
  const all = [moment('submitted', sorted('SubmittedTime')[0]), moment('started', sorted('StartedTime')[0]), isOver && moment('ended', sorted('EndedTime').at(-1))];
  return all.some(Boolean) && entry('Times', all);
}

// findVersion returns a job's output from the list of datasets, which knows its owner and its size.
function findVersion({ Name, User, Output }) {
  const named = recent('/ddocker/datasets', 300, Output.Dataset).value?.filter(d => `${d.name}@${d.version}` === Output.Dataset);
  return named?.find(d => d.job === Name) ?? named?.find(d => d.owner === User);
}

// findEarlier returns the newest version with files that a job has made before its present output, which has none.
function findEarlier({ Name, User, Output }) {
  const isOfJob = d => d.job === Name && d.owner === User && d.name === Output.Dataset.split('@')[0] && hasFiles(d);
  return recent('/ddocker/datasets', 300, Output.Dataset).value?.filter(isOfJob).sort((a, b) => a.version - b.version).at(-1);
}

// omission names what an output lacks. The agent sends only the first paths.
function omission(title, { count: all = 0, paths = [] } = {}) {
  const named = paths.slice(0, fewKinds);
  return all > 0 && h('p.soft.wait', `${title}: ${named.join(', ')}`, all > named.length && ` and ${all - named.length} more`);
}

function output(job) {
  const { Dataset, State, Partial, Members = 0, Size, Down, Failure, Omitted, LeftOut, Lacking, StoppedMembers, Uncollected } = job.Output;
  const version = State === 'ready' && findVersion(job), earlier = State !== 'ready' && findEarlier(job);
  return entry('Output', h('p', Dataset, ' ', badge(Partial ? 'partial' : State)), problem(Failure),
    h('p.soft', facts(State === 'pending' && 'made when all members have ended', Down && 'waits for hosts that are down: ' + Down.join(', '),
      version && `${count(version.files, 'file')}, ${size(version.bytes)}`, State === 'ready' && Members < Size && `only ${Members} of ${Size} members`,
      StoppedMembers && 'with ' + count(StoppedMembers, 'stopped member'), Uncollected && `without ${count(Uncollected, 'stopped member')}: see "ddocker jobs ${job.Name}"`)),
    omission('Left out as credentials', Omitted), omission('Left out, because a dataset cannot hold them', LeftOut), omission("Members without the output's path", Lacking),
    version && downloadButton(`Download the ${Partial ? 'partial ' : ''}output${Size > 1 ? ' of the whole job' : ''}`, '/dataset/' + nameVersion(version)),
    earlier && downloadButton(`Download the earlier version ${earlier.name}@${earlier.version}`, '/dataset/' + nameVersion(earlier)));
}

// recordSection takes the answer of askRecords. What members share is shown once.
export function recordSection(job, { value, error }) {
  const records = value?.Records ?? [];
  const kinds = describe => distinct(records.flatMap(describe));
  const hosts = kinds(r => r.Host).sort(byName);
  return section('record', 'Record', !value && !error && h('span.soft', 'Asking the hosts…'), problem(error || value?.Problem),
    (job.Output || records.length > 0) && h('dl.panel',
      job.Output && output(job),
      fact('Image', records, describeImage),
      command(records),
      values(records),
      fact('Variables', records, describeVariables),
      fact('Directory', records, r => r.WorkingDir),
      fact('Code', records, describeCode),
      fact('Environment', records, r => r.Environment),
      fact('Commit', records, describeCommit),
      kinds(r => r.Inputs?.map(input => input.Path)).map(path => fact('Input ' + path, records, r => r.Inputs?.find(input => input.Path === path)?.Dataset)),
      hosts.length > 0 && entry(hosts.length > 1 ? 'Hosts' : 'Host', hosts.join(', ')),
      fact('GPUs', records, describeGPUs),
      fact('Size', records, describeSize),
      records.length === 1 && records[0].Attempt > 1 && entry('Attempt', h('p', records[0].Attempt), records[0].Attempts?.map(a => h('p.soft', describeAttempt(a)))),
      times(records)));
}
