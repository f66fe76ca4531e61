// The buttons for a whole job. "ddocker web" goes through the members, as the commands do.
import { ask } from './api.js';
import { h } from './dom.js';
import { count } from './parts.js';
import { manages, redraw, state, tell } from './state.js';

const pending = new Map(); // by the job's name: what is being done to it

async function change(job, word, question, body) {
  if (question && !confirm(question)) return;
  pending.set(job.Name, word);
  tell('');
  await ask('POST', '/job/' + job.Name, { body }).catch(error => tell(error.message));
  pending.delete(job.Name);
  redraw();
}

// jobButtons offers what the buttons of the members do. An administrator can only stop the job of another user.
export function jobButtons(job, members) {
  const button = (text, onclick, joint = 'job') => h('button', { onclick, 'aria-label': `${text} ${joint} ${job.Name}`, 'aria-disabled': !onclick }, text);
  if (pending.has(job.Name)) return button(pending.get(job.Name));
  const own = job.User === state.now.User;
  const active = job.Waits + job.Runs;
  const unfinished = `${job.Runs} running and ${job.Waits} queued`;
  const retry = (text, Stopped) => button(text, () => change(job, 'Queuing…', '', { Command: 'retry', Stopped }), 'of job');
  const stop = () => change(job, 'Stopping…', `Stop job ${job.Name} (${unfinished})?` + (own ? '' : ` It belongs to ${job.User}.`), { Command: 'stop' });
  const harm = (active ? ` This ends ${unfinished}.` : '') + (job.AwaitedBy?.length ? ` It is needed by ${job.AwaitedBy.join(', ')}.` : '');
  const remove = () => change(job, 'Removing…', `Remove job ${job.Name} with the logs and files of ${count(members, 'member')}?${harm}`, { Command: 'rm', Force: active > 0 });
  return [
    manages(job.User) && active > 0 && button('Stop', stop),
    own && job.Failed > 0 && !job.Nodes && retry(`Retry ${job.Failed} failed`, false),
    own && (job.Stopped > 0 || job.Nodes && job.Failed > 0) && retry(`Retry ${job.Failed + job.Stopped} ${job.Failed ? 'failed or ' : ''}stopped`, true),
    own && button('Remove', remove),
  ];
}
