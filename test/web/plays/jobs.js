// Jobs and their members.
const assert = require('assert');
const { click, ddocker, go, look, member, newsOf, see, unfold } = require('../tools.js');

module.exports = {
  async 'the job of a colleague is private until it is shared'(alice) {
    ddocker('submit', '--name', 'theirs', '--no-code', '--each', 'i=1,2', '-l', 'ddocker.node=h2', 'busybox', 'sh', '-c', 'echo loss is $((6 * 7))', '{i}');
    ddocker('jobs', 'wait', 'theirs');
    const refused = [], note = r => r.status() === 403 && refused.push(r.url());
    alice.on('response', note);
    await go(alice, '#/job/theirs');
    await see(alice, 'main', 'are private. root can share them');
    ddocker('jobs', 'share', 'theirs');
    await see(alice, '#results', 'loss is 42');
    await click(alice, 'Logs of theirs-1');
    await see(alice, 'pre', 'loss is 42');
    assert.equal(await alice.getByRole('button', { name: /^(Stop|Remove)/ }).count(), 0);
    alice.off('response', note);
    assert.deepEqual(refused, []);
    ddocker('jobs', 'unshare', 'theirs');
    await see(alice, 'main', 'are private');
    ddocker('jobs', 'rm', 'theirs');
    await click(alice, 'Back to the overview');
  },

  async 'a sweep is one row, which opens'(alice) {
    member('submit', '--name', 'lr', '--parallel', '1', '--each', 'word=<b>x</b>,b,c,d', '-l', 'ddocker.node=h2', 'busybox',
      'sh', '-c', 'echo "ran with $0"; case $0 in ?) trap exit TERM; sleep 999 & wait; esac; exit 3', '{word}');
    await see(alice, '#yours [data-job=lr]', /1 failed · 1 running · 2 queued.*lr-1: exit code 3/);
    await see(alice, '#line .mine', /lr.*2 queued/);
    await see(alice, '[data-name=site]', 'running'); // its engine lists only what is no resting member
    assert.equal(await alice.locator('#line li, #yours li').count(), 3);
    await look(alice, 'sweep');
    await click(alice, 'Open lr');
    await see(alice, '[data-name=lr-1]', /failed.*word=<b>x<\/b>.*exit code 3.*Last line: ran with <b>x<\/b>/i);
    const waiter = await alice.locator('#members li', { hasText: 'queued' }).first().getAttribute('data-name');
    assert.deepEqual(await alice.locator(`[data-name=${waiter}] button`).allInnerTexts(), ['Leave the queue']);
    await click(alice, 'Leave the queue ' + waiter);
    await see(alice, `[data-name=${waiter}]`, /stopped.*Retry/);
    await look(alice, 'members');
    await click(alice, 'Logs of lr-1');
    await see(alice, 'pre', 'ran with <b>x</b>');
    await click(alice, 'Retry lr-1');
    await see(alice, '#why', 'only 1 at a time');
    member('submit', '--name', 'report', '--after', 'lr', 'busybox', 'true');
    await click(alice, 'Overview');
    await click(alice, 'Stop job lr');
    await see(alice, '#yours [data-job=lr]', '4 stopped');
    await see(alice, '#yours [data-job=report] .badge', 'blocked');
    await look(alice, 'blocked');
    await click(alice, 'Remove job report');
    await click(alice, 'Open lr');
    await click(alice, 'Retry 4 stopped of job lr');
    await see(alice, '[data-job=lr]', '1 failed · 1 running · 2 queued');
    await click(alice, 'Remove job lr');
    await see(alice, 'main', 'There is no job lr');
    await click(alice, 'Back to the overview');
    member('submit', '--name', 'once', '-l', 'ddocker.node=h2', 'busybox', 'sh', '-c', 'echo loss is NaN; exit 3');
    await see(newsOf(alice), 'li', 'once');
    await unfold(alice);
    await click(newsOf(alice), 'Show once');
    await see(alice, 'pre', 'loss is NaN');
    await go(alice, '#/jobs');
    await alice.getByLabel('Search jobs').fill('none');
    await see(alice, '#jobs', 'Nothing matches');
    await alice.getByLabel('Search jobs').fill('nce');
    await click(alice, 'Open once');
    member('jobs', 'rm', 'once');
    await click(alice, 'Back to the overview');
  },
};
