// What listens in the containers that are on the screen. A click forwards a port to this machine.
import { ask, stream } from './api.js';
import { h } from './dom.js';
import { redraw, state, tell } from './state.js';

const watches = new Map(); // by the container's ID
const mostWatches = 24; // each is a stream to a host; a container's own page always has one
const retryAfter = 15_000;

function watchOf(c) {
  let w = watches.get(c.ID);
  if (!document.hidden && !state.trouble && (w ? performance.now() - w.ended > (w.error ? retryAfter : 2000) : watches.size < mostWatches)) {
    watches.set(c.ID, w = { list: [] });
    const learn = news => Object.assign(w, news) && redraw();
    w.stream = stream('/services/' + c.ID, { message: list => learn({ list }), ended: error => learn({ list: [], error, ended: performance.now() }) });
  }
  return Object.assign(w ?? { list: [] }, { seen: !document.hidden });
}

// dropUnseenServices ends the streams that the last drawing did not use.
export function dropUnseenServices() {
  for (const [id, w] of watches) {
    if (!w.seen) {
      w.stream.close();
      watches.delete(id);
    }
    w.seen = false;
  }
}

// A container has a say in the end of its address.
const isLocalPage = address => /^https?:\/\/127\.0\.0\.1:\d+(\/|$)/.test(address);

async function forward(c, w, port) {
  try {
    w.list = await ask('POST', `/forward/${c.ID}/${port}`) ?? [];
    const address = w.list.find(s => s.Port === port)?.Address;
    if (isLocalPage(address)) open(address, '_blank', 'noreferrer');
    tell(address ? '' : `nothing listens on port ${port} of ${c.Name} any more`);
  } catch (error) {
    tell(error.message);
  }
}

// listPublished returns the container's published ports, each with its address on the host.
export function listPublished(c) {
  const machine = c.host.Address.replace(/:\d+$/, '');
  return (c.Ports ?? []).map(one => one.split('->')).map(([address, port]) => ({ address: address.replace(/^0\.0\.0\.0/, machine), port: port.replace('/tcp', '') }));
}

export function services(c) {
  const w = watchOf(c);
  const chips = w.list.map(({ Port, Program, Address }) => {
    if (!Address) return h('button.chip', { onclick: () => forward(c, w, Port) }, `Open ${Port} ${Program}`);
    if (!isLocalPage(Address)) return h('span.chip', `${Port} ${Program} at ${Address}`);
    return h('a.chip', { href: Address, target: '_blank', rel: 'noreferrer' }, `${Port} ${Program} at ${new URL(Address).host}`);
  });
  const published = listPublished(c).map(({ address, port }) => `${address} → ${port}`);
  return h('div.services', chips, w.error && h('span.soft', w.error),
    published.length > 0 && h('span.soft', 'published: ', published.slice(0, 4).join(', '), published.length > 4 && ` and ${published.length - 4} more`));
}
