// Words for how close a container is to preemption, and for who is preempted for one in the queue. They are those of
// package cli/queuetext. A standing is undefined if there is nothing to say.
import { clock, facts, minutesSince, until } from './parts.js';
import { state } from './state.js';

const shownLeavers = 3;

export const needsNotice = reason => reason === 'asleep' || reason === 'time';
const describeReason = reason => ({ share: 'over quota', time: 'past its time limit', asleep: 'idle' })[reason] ?? reason;
const describeDue = time => (minutesSince(time) >= 0 ? 'now' : 'at ' + clock(time));
const nameContainer = (name, user) => (!name ? 'a container of ' + user : user ? `${name} (${user})` : name);

// isPressing reports whether it must be preempted, or would have to if somebody waited.
export const isPressing = s => (s?.Stop ? s.Stop.Stage !== 'stopped' : s?.Reasons?.length > 0);

function describeStop(stop) {
  const verb = { stopping: 'being preempted', stopped: 'preempted at ' + clock(stop.At) }[stop.Stage] ?? 'will be preempted ' + describeDue(stop.At);
  return `${verb} for ${stop.For ? nameContainer(stop.For, stop.User) : 'another user'}: ${describeReason(stop.Reason)}`;
}

// describeOrder says what happens to the containers of a drained host, if they move.
export const describeOrder = order => order && (order.Due ? 'stopped containers move now, running containers ' + describeDue(order.Due) : 'its containers move when they have stopped');

export const describeEviction = e => e && (e.Stays ? 'cannot move' : e.Due ? 'moves ' + describeDue(e.Due) : 'moves when stopped');

// note returns words such as "idle since 12:00 · kept once", the most urgent first, or ''.
export function note(s) {
  if (!s) return '';
  const since = s.AsleepSince && ' since ' + clock(s.AsleepSince);
  if (s.Stop) return describeStop(s.Stop) + (s.Stop.Reason === 'asleep' && since || '');
  return facts(describeEviction(s.Eviction), ...(s.Reasons ?? []).filter(reason => reason !== 'asleep').map(describeReason), since && 'idle' + since,
    s.Kept && (s.Kept > 1 ? `kept ${s.Kept} times` : 'kept once') + (s.KeptUntil ? ' until ' + clock(s.KeptUntil) : ''));
}

// describeTime says until when a container runs, as its owner has said, unless the standing knows better.
export const describeTime = (s, said) => !s?.Stop && !s?.Kept && !s?.Reasons?.includes('time') && until(said);

// explainOutlook returns a sentence about what follows from a standing, or ''.
export function explainOutlook(s) {
  if (s.Stop) return s.Stop.Stage === 'stopped' ? 'Its files are unchanged.' : 'Its files stay, but anything that is only in memory is lost.';
  if (s.Eviction) return 'Its host is drained.' + (s.Eviction.Stays ? '' : ' Its files move with it, but anything that is only in memory is lost.');
  if (s.Exempt) return 'It is never preempted.';
  if (s.Reasons) return `If another container is queued for its resources, it is preempted${needsNotice(s.Reasons[0]) ? ' after a notice' : ', possibly without notice'}.`;
  if (s.SleepsAt && !(new Date(s.OverAt) < new Date(s.SleepsAt))) return `If it stays idle, it can be preempted from ${clock(s.SleepsAt)}.`;
  return s.OverAt ? `It reaches its time limit at ${clock(s.OverAt)}, and can be preempted after that.` : '';
}

// describeProspect says who is preempted for a container in the queue and when, or why none does.
export function describeProspect(is) {
  if (!is?.Leaving) {
    return is && facts(is.MadeWay && describeStop(is.MadeWay),
      (is.Spare || is.Beyond) && `${is.Spare ? 'spare' : 'over quota'}, so it waits for free resources and preempts nothing`);
  }
  const names = is.Leaving.slice(0, shownLeavers).map(one => nameContainer(one.Name, one.User));
  if (is.Leaving.length > names.length) names.push(`${is.Leaving.length - names.length} more`);
  const last = names.pop();
  return (names.length ? `${names.join(', ')} and ${last}` : last) + ' will be preempted ' + (is.Latest ? `by ${clock(is.Latest)} at the latest` : describeDue(is.At));
}

// findClosest returns the member of a job that is closest to preemption, as {Name, Standing}.
export function findClosest(job) {
  const rank = s => (isPressing(s) ? (s.Stop ? 5 : 4) : s.Stop ? 3 : s.AsleepSince ? 2 : s.Kept ? 1 : 0);
  const members = job.Runs ? state.now.Hosts.flatMap(host => host.Containers.filter(c => c.Job === job.Name && c.Standing)) : [];
  if (job.Stop) members.push({ Name: job.StopOf, Standing: { Stop: job.Stop } });
  return members.sort((a, b) => rank(b.Standing) - rank(a.Standing))[0] ?? {};
}
