// The administrator's pages, the removal of a host, and the page's key.
const assert = require('assert');
const { adminAddress, click, ddocker, lab, load, look, member, memberAddress, see } = require('../tools.js');

module.exports = {
  async 'hosts, raft and checks'(alice, open) {
    const carol = await open(adminAddress);
    member('run', '-d', '--name', 'orphan', '-l', 'ddocker.node=h3', 'busybox', 'sleep', '999');
    await click(carol, 'Hosts');
    await click(carol, 'Drain h2');
    await see(alice, '.rack', /h2.*drained.*carol/);
    lab('halt', '3');
    await see(carol, 'tr', /h3.*down.*does not answer/);
    await look(carol, 'hosts');
    await look(alice, 'trouble');
    await click(carol, 'Cluster');
    await see(carol, '#raft', 'is the leader');
    await see(carol, '#checks li', 'h3');
    await see(carol, '#users', /alice.*user.*\d.*\d ?[kM]?B/);
    await look(carol, 'cluster');
    await click(carol, 'Activate h2');
    await see(carol, '#drained', 'No host is drained');
  },

  async 'a container that was lost with its host is shown'(alice) {
    ddocker('node', 'rm', 'h3');
    await load(alice, new URL('/#/container/orphan', memberAddress).href);
    await see(alice, '[data-name=orphan]', /lost.*Host removed/);
    await see(alice, '#why', 'it was on host h3, which was removed');
    await look(alice, 'lost');
    await click(alice, 'Overview');
  },

  async 'the page says when its agent is away, and goes on'(alice) {
    lab('halt', '1');
    await see(alice, '#notices', 'The page shows the cluster as of');
    lab('agent', '1');
    await alice.locator('#notices p').waitFor({ state: 'detached' });
  },

  async 'the address of an earlier run locks nobody out'(alice) {
    const tab = await alice.context().newPage();
    await load(tab, new URL('/#key=YESTERDAY', memberAddress).href);
    await see(tab, '#free');
    await tab.close();
    await load(alice);
    await see(alice, '#free');
  },

  async 'the address for the browser works once'(_, open) {
    await see(await open(memberAddress), '#notices', 'needs its key');
  },
};
