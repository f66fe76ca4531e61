// The user's limits, and what counts against them: the figures of "ddocker whoami".
import { h } from './dom.js';
import { bar, count, facts, gib, rounded } from './parts.js';
import { recent, state } from './state.js';

function describeLength(nanoseconds) {
  const minutes = nanoseconds / 60e9;
  return minutes < 1 ? `${rounded(minutes * 60)} s` : minutes < 120 ? `${rounded(minutes)} min` : `${+(minutes / 60).toFixed(1)} h`;
}

// quota shows nothing after an error, because the page says elsewhere that an agent does not answer.
export function quota() {
  const { value } = recent('/ddocker/account', 5, state.mine.map(c => c.State).join());
  if (!value) return null;
  const { MilliCPU = 0, Memory = 0 } = value.Held;
  const { Time, Idle } = value.Limits ?? {};
  const { Held: held, Quota: most, QuotaUsed: used, HardLimit: HardGPUs, HardLimitUsed: HardGPUsUsed } = value.Exact;
  const limited = Number.isFinite(most), over = limited && used > most;
  const preemptible = state.managed.filter(c => (c.Account || c.Owner) === value.User && c.Standing?.Reasons?.includes('share')).length;
  const triggers = [Time && 'running for ' + describeLength(Time), Idle && 'being idle for ' + describeLength(Idle)].filter(Boolean);
  return h('div.quota.panel', { key: 'quota', class: over && 'pressing' },
    h('p', h('b', limited ? `GPU quota: ${used} of ${most} used` : 'GPU quota: unlimited'),
      h('span.soft', 'In use: ' + facts(count(held, 'GPU'), MilliCPU && count(rounded(MilliCPU / 1000), 'core'), Memory && gib(Memory) + ' GiB'))),
    most > 0 && bar(Math.min(used, most), most),
    over && h('p.soft', preemptible ? `You are over quota: ${count(preemptible, 'container')} can be preempted when another user is queued.` : 'You are over quota.'),
    limited && used < held && h('p.soft', 'Spare containers do not count toward the quota.'),
    Number.isFinite(HardGPUs) && h('p.soft', `Hard limit for --rm and compose containers: ${HardGPUsUsed} of ${count(HardGPUs, 'GPU')} used.`),
    triggers.length > 0 && h('p.soft', `A container can be preempted after ${triggers.join(' or ')}.`));
}
