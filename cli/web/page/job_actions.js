// The buttons for a whole job. "ddocker web" goes through the members, as the commands do.
import { ask } from './api.js';
import { h } from './dom.js';
import { approve, askPlan } from './plan.js';
import { manages, redraw, state, tell } from './state.js';

const pending = new Map(); // by the job's name: what is being done to it, or nothing during the question

// change sends the form that prepare returns, unless there is none.
async function change(job, word, prepare) {
  if (pending.has(job.Name)) return;
  pending.set(job.Name, '');
  tell('');
  try {
    const body = await prepare();
    pending.set(job.Name, body && word);
    redraw();
    if (body) await ask('POST', '/job/' + job.Name, { body });
  } catch (error) {
    tell(error.message);
  }
  pending.delete(job.Name);
  redraw();
}

const countUnfinished = job => `${job.Runs} running and ${job.Waits} queued`;
const nameOwner = job => (job.User === state.now.User ? '' : ` It belongs to ${job.User}.`);

// askAgain returns the present state of a job for a question. Its row may be some seconds old.
async function askAgain(row) {
  const job = await ask('GET', '/ddocker/jobs/' + row.Name);
  if (+new Date(job.Created) !== +new Date(row.Created)) throw new Error(`job ${row.Name} has changed meanwhile: look at it again`);
  return job;
}

async function prepareStop(row) {
  const { Members, ...Shown } = await askAgain(row);
  return confirm(`Stop job ${Shown.Name} (${countUnfinished(Shown)})?${nameOwner(Shown)}`) && { Command: 'stop', Shown };
}

async function prepareRemoval(row) {
  const { Members, ...Shown } = await askAgain(row);
  const plan = await askPlan('DELETE', Members.map(member => '/containers/' + (member.ID || member.Name)));
  const ends = Shown.Waits + Shown.Runs > 0 ? ` This ends ${countUnfinished(Shown)}.` : '';
  return approve(`Remove job ${Shown.Name}?${nameOwner(Shown)}${ends}`, plan) && { Command: 'rm', Shown };
}

// jobButtons offers what the buttons of the members do. An administrator can only stop or remove the job of another user.
export function jobButtons(job) {
  const button = (text, onclick, joint = 'job') => h('button', { onclick, 'aria-label': `${text} ${joint} ${job.Name}`, 'aria-disabled': !onclick }, text);
  if (pending.get(job.Name)) return button(pending.get(job.Name));
  const own = job.User === state.now.User;
  const active = job.Waits + job.Runs;
  const failed = job.Failed - (job.Removed ?? []).filter(member => !member.Succeeded).length;
  const retry = (text, Stopped) => button(text, () => change(job, 'Queuing…', () => ({ Command: 'retry', Stopped })), 'of job');
  const stop = () => change(job, 'Stopping…', () => prepareStop(job));
  const remove = () => change(job, 'Removing…', () => prepareRemoval(job));
  return [
    manages(job.User) && active > 0 && button('Stop', stop),
    own && failed > 0 && !job.Nodes && retry(`Retry ${failed} failed`, false),
    own && (job.Stopped > 0 || job.Nodes && failed > 0) && retry(`Retry ${failed + job.Stopped} ${failed ? 'failed or ' : ''}stopped`, true),
    manages(job.User) && button('Remove', remove),
  ];
}
