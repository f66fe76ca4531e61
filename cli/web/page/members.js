// The page of a job: its results, record and members, or one member.
import { containerRow } from './actions.js';
import { showContainer } from './container.js';
import { h } from './dom.js';
import { asContainer, askMembers, findMember, jobRow, mayExist } from './jobs.js';
import { remember } from './memory.js';
import { empty, facts, folder, matchesWords, nameState, problem, searchBox, section } from './parts.js';
import { askRecords, recordSection } from './record.js';
import { compareLink, showResults } from './results.js';
import { readsJob, state } from './state.js';
import { explainWork } from './why.js';

const shortList = 50; // rows before "Show all"

export function jobPage(name = 'without a name', memberName, tab) {
  const fold = folder(shortList), results = showResults(name), search = remember('members', { words: '' });
  let shown;

  // outcome is for those who may read the members' logs. The ranks of a job on several hosts are not compared.
  function outcome(job) {
    const { table, plot } = job.Nodes ? {} : results(job);
    return [table, h('p', compareLink(job)), h('div', { key: 'outcome', class: plot && 'pair reversed' }, plot, recordSection(job, askRecords(job)))];
  }

  function list(job, members) {
    const matches = c => matchesWords(facts(c.Name, nameState(c.State), c.member.Values, c.member.Host, c.member.Why, c.LastLine), search.words);
    const rows = members.map(member => asContainer(job, member)).filter(matches);
    const notable = new Set(rows.filter(c => ['runs', 'failed'].includes(c.member.State)).slice(0, shortList));
    return section('members', 'Members', searchBox(search, 'Filter', 'Filter: failed, lr=0.1…'),
      rows.length ? fold(rows, c => containerRow(c, { ports: false }), c => notable.has(c)) : empty('Nothing matches.'));
  }

  function view() {
    const { value, error, isGone } = mayExist(name) ? askMembers(name) : { isGone: true };
    if (isGone) return empty(`There is no job ${name}. `, h('a', { href: '#/' }, 'Back to the overview.'));
    if (!value) return problem(error) || empty('Asking the cluster…');

    const job = state.jobs.get(name) ?? value;
    const isSweep = value.Members[0].Index > 0; // or it runs on several hosts
    const one = readsJob(value) && (memberName ?? (!isSweep && value.Members[0].Name));
    const privacy = empty(`The logs, results and files of ${name} are private. ${job.User} can share them with "ddocker jobs share ${name}".`);
    if (!one) return [problem(error), h('ul.rows.panel', jobRow(job, { opens: false })), readsJob(value) ? outcome(value) : privacy, list(job, value.Members)];
    if (shown?.title !== one) { // another run of the job may have other members
      shown?.leave();
      shown = showContainer(one, tab, () => findMember(name, one));
    }
    return [problem(error), h('p', isSweep ? h('a', { href: '#/job/' + name }, 'All members of ' + name) : compareLink(job)),
      explainWork(value.Members.find(m => m.Name === one)), shown.view()];
  }

  return { title: memberName ?? name, view, mayLeave: () => shown?.mayLeave(), leave: () => shown?.leave() };
}
