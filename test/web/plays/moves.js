// Moves and drains.
const assert = require('assert');
const { totalmem } = require('os');
const { adminAddress, agree, click, ddocker, decline, look, member, see, sleeper } = require('../tools.js');

module.exports = {
  async 'cancel a move, move, and empty a host'(alice, open) {
    member('run', '-d', '--init', '--name', 'notes', '-l', 'ddocker.node=h3', '-p', '18899:80', '--stop-timeout', '300', 'busybox',
      'sh', '-c', `trap 'until [ -e /may-end ]; do sleep 0.1; done; exit' TERM; echo start >>/starts; sleep 999 & wait`);
    await alice.getByRole('link', { name: 'Move notes' }).click();
    await alice.getByLabel('Size').selectOption('own');
    await alice.fill('[name=Memory]', '<i>lots');
    await see(alice, '#plan', 'Invalid memory "<i>lots"');
    await alice.fill('[name=Memory]', '64m');
    await alice.selectOption('[name=Host]', 'h2');
    await see(alice, '#plan', /B in \d+ files? would go to h2/);
    await look(alice, 'move');
    await click(alice, 'Move it');
    await see(alice, '#progress', 'stopped to copy the last changes');
    await see(alice, '[data-name=notes] .badge', 'moving');
    await click(alice, 'Cancel');
    await alice.getByRole('button', { name: 'Cancel' }).waitFor({ state: 'detached' });
    ddocker('exec', '-d', 'notes', 'sh', '-c', ': >/may-end');
    await see(alice, '.problem', /move to h2 ended.*stays on h3: it was cancelled/);
    ddocker('start', 'notes'); // returns when the cluster has done so
    await click(alice, 'Move it');
    await see(alice, '.solved', 'notes moved from h3 to h2');
    await see(alice, '[data-name=notes]', /running.*h2/);
    assert.equal(ddocker('exec', 'notes', 'busybox', 'cat', '/starts'), 'start\nstart\nstart\n');
    await click(alice, 'Overview');

    const carol = await open(adminAddress);
    await click(carol, 'Hosts');
    await click(carol, 'Moves from h3');
    await see(carol, '#evacuees li', /evaluate.*running.*bob/);
    await carol.getByLabel('At a time').check();
    await carol.fill('[name=Time]', new Date(Date.now() + 2 * 86400_000).toISOString().slice(0, 16));
    assert.match(await agree(carol, 'Drain and move'), /^Drain h3, and stop and move.*1 container of bob on h3: evaluate/s);
    await see(carol, '#evacuees li', /evaluate.*cannot move.*bob.*A100/);
    await look(carol, 'drain');
    await click(carol, 'Stop moving');
    await see(carol, '#evacuees', 'No move has been ordered');
    ddocker('node', 'activate', 'h3');
    await carol.close();
  },

  async 'a start that would queue offers another host, and so does the queue'(alice) {
    const large = ['-m', String(Math.round(0.6 * totalmem())), '-l', 'ddocker.node=h2'];
    member('run', '-d', '--wait', '--name', 'patient', ...large, ...sleeper);
    member('stop', 'patient');
    ddocker('run', '-d', '--name', 'hog', ...large, ...sleeper);
    assert.match(await decline(alice, 'Start patient'), /^patient is on h2, which lacks.*\n\nh[13] has enough free resources. Move patient there/);
    await see(alice, '[data-name=patient]', /queued.*tied to h2/);
    await look(alice, 'tied');
    assert.match(await agree(alice, 'Start elsewhere patient'), /queued for h2.*\n\nh[13] has enough/);
    await see(alice, '.solved', 'patient moved from h2');
    await see(alice, '[data-name=patient]', 'running');
    ddocker('rm', '-f', 'hog');
    member('rm', '-f', 'patient');
    await click(alice, 'Overview');
  },

  async 'a start offers another host, and a backup shows its age'(alice) {
    await click(alice, 'Stop notes');
    await see(alice, '[data-name=notes]', 'exited');
    ddocker('run', '-d', '--init', '--name', 'squatter', '-l', 'ddocker.node=h2', '-p', '18899:80', 'busybox', 'sleep', '999');
    const [offer] = await Promise.all([alice.waitForEvent('dialog'), click(alice, 'Start notes')]);
    const [, to] = offer.message().match(/port 18899.*\n\n(h\d) has enough free resources. Move notes there \(.*B\)\?/s) ?? assert.fail(offer.message());
    await see(alice, '.solved', 'notes moved from h2 to ' + to);
    await see(alice, '[data-name=notes]', 'running');
    ddocker('rm', '-f', 'squatter');
    member('backup', 'notes', '24h');
    const [, keeper] = member('backup', 'notes', 'now').toString().match(/(h\d) has the backup/);
    await click(alice, 'Logs of notes');
    await see(alice, 'main p', new RegExp(`backed up every 24h. The backup on ${keeper} is (under a minute|\\d min) old`));
    await click(alice, 'Overview');
  },
};
