// Notices, and the preemptions that they tell of.
const assert = require('assert');
const { adminAddress, click, configure, ddocker, load, look, member, newsOf, see, unfold } = require('../tools.js');

module.exports = {
  // A keep without a time lasts for a second here. A notice lasts for an hour.
  async 'Keep takes a notice back'(alice, open) {
    const limit = limits => configure({ buffer: { cpu: 0, mem: 0 }, stopped: 'rest', limits });
    limit({ alice: { idle: '1s', notice: '1h' }, bob: { time: '1s' } });
    member('run', '-d', '--init', '--gpus', '3:TITAN Xp', '--name', 'nb', 'busybox', 'sleep', '999');
    ddocker('run', '-d', '--wait', '--gpus', '1:TITAN Xp', '--name', 'paper', 'busybox', 'sleep', '999');
    const run = () => ddocker('inspect', '--format', '{{.State.Status}} {{.State.StartedAt}}', 'nb');
    const [before, carol] = [run(), await open(adminAddress)];
    const notice = newsOf(alice).locator('li', { has: alice.getByRole('button', { name: 'Keep nb' }) });
    const first = await notice.elementHandle();
    await see(alice, '[data-name=nb]', /Will be preempted at .* for paper \(root\): idle since/);
    await see(alice, '#line li', /paper.*nb \(alice\) will be preempted at/);
    await see(alice, '.tile', /evaluate.*past its time limit/);
    assert.equal(await alice.locator('.tile button').count(), 0);
    await see(alice, '.quota', 'preempted after being idle for 1 s');
    assert.equal(await notice.getByRole('link', { name: 'Show nb' }).getAttribute('href'), '#/container/nb');
    await look(alice, 'notice');

    await click(notice, 'Keep nb');
    await see(alice, '#notices', 'nb is kept');
    await first.waitForElementState('hidden');
    // The button goes for that second, and the mouse could be on its way then.
    await carol.locator('.tile').getByLabel('Keep for a time: nb').first().dispatchEvent('click');
    await see(alice, '[data-name=nb]', /Idle since .* kept 2 times until/);
    await notice.waitFor({ state: 'detached' });
    await alice.locator('#line li', { hasText: 'paper', hasNotText: 'will be preempted' }).waitFor();
    assert.match(before, /^running/);
    assert.equal(run(), before);
    await carol.close();
    limit({ alice: { gpus: 0 } }); // nb makes way during the next play
  },

  async 'notices fold, stay text, and stay dismissed; an error shows nothing'(alice) {
    const news = newsOf(alice);
    const answer = async response => {
      await alice.route('**/api/ddocker/notices', route => route.fulfill(response));
      await Promise.all([alice.waitForResponse('**/api/ddocker/notices'), load(alice)]);
    };
    const json = ['a', 'b', 'c', 'd'].map(ID => ({ ID, At: new Date(), Container: ID, Text: `<b>${ID}</b> has failed` }));
    await answer({ json });
    await see(news, 'li', /<b>d<\/b> has failed.*4 notices/);
    await alice.setViewportSize({ width: 360, height: 720 });
    assert((await news.boundingBox()).height < 64, 'the notices take more than one line');
    await look(alice, 'notices-folded');
    await unfold(alice);
    await Promise.all([alice.waitForResponse(r => r.url().endsWith('/api/dismissed') && r.request().method() === 'POST'), click(news, 'Dismiss the notice about d')]);
    await answer({ json });
    await unfold(alice);
    await see(news, 'li', '<b>a</b> has failed');
    assert.equal(await news.locator('li:not(.fold)').count(), 3);
    await look(alice, 'notices-open');
    await click(news, 'Dismiss all');
    assert.equal(await news.innerText(), '');
    await answer({ json: [{ ID: 'e', At: new Date(), Event: 'host-down', Host: 'h3', Text: 'nb, site, h2' }] });
    await unfold(alice);
    await click(news, 'Show h3');
    await see(alice, 'h2', 'Host h3');
    assert.deepEqual(await alice.locator('tbody b').allInnerTexts(), ['h3']);
    await click(alice, 'Overview');
    await answer({ status: 502, json: { message: 'the notices are unavailable' } });
    await see(alice, '#free');
    assert.doesNotMatch(await alice.innerText('body'), /are unavailable|has failed/);
    await alice.unrouteAll();
  },

  async 'what has made way starts from its notice'(alice) {
    await see(alice, '[data-name=nb]', /Preempted at .* for paper \(root\): over quota/);
    assert.equal(await alice.getByRole('button', { name: 'Keep' }).count(), 0);
    ddocker('rm', '-f', 'paper');
    await unfold(alice);
    await click(newsOf(alice), 'Start nb');
    await see(alice, '[data-name=nb]', /running.*Over quota/);
    await see(alice, '.quota', /GPU quota: 3 of 0 used.*over quota/);
  },
};
