// What people expect of any page: Back, reloads, double clicks, and logs that keep up. Each play stands alone.
const assert = require('assert');
const { spawn, spawnSync } = require('child_process');
const { once } = require('events');
const { adminAddress, agree, click, decline, go, load, member, memberCommand, newsOf, see, sleeper, unfold } = require('../tools.js');

const onH2 = ['-l', 'ddocker.node=h2'];

module.exports = {
  async 'a log goes on with each run, and a namesake has its own'(alice) {
    const counter = 'echo >>/runs; echo run $(busybox wc -l </runs)';
    member('run', '-d', '--restart', 'always', '--name', 'again', ...onH2, 'busybox', 'sh', '-c', counter + '; sleep 3; exit 1');
    await click(alice, 'Logs of again');
    await see(alice, 'pre', /^run 1\s+run 2\s+run 3\s/);

    member('rm', '-f', 'again');
    member('run', '--name', 'again', ...onH2, 'busybox', 'sh', '-c', 'echo namesake; ' + counter);
    await see(alice, 'pre', /^namesake\s+run 1\s*$/);
    await see(alice, '#screen', 'The log ends here');
    member('start', 'again'); // it ends before the page sees it run
    await see(alice, 'pre', /^namesake\s+run 1\s+namesake\s+run 2\s*$/);
    member('rm', '-f', 'again');
    await click(alice, 'Back to the overview');
  },

  async 'a shell line is refused, and advice names fields'(alice) {
    await click(alice, 'New container');
    await alice.getByLabel('Another size').check();
    await alice.selectOption('[name=Model]', 'typed');
    await alice.fill('[name=GPUs]', '4');
    await see(alice, '#why', 'with fewer GPUs: ask for 3 GPUs under "Another size"');
    await alice.selectOption('[name=Model]', '');
    for (const [name, text] of Object.entries({ Image: 'busybox', Name: 'line', Command: 'echo one && echo two > /f' })) await alice.fill(`[name=${name}]`, text);
    await click(alice, 'Create');
    await see(alice, 'form .problem', /its & would not work: write sh -c/);
    assert.throws(() => member('inspect', 'line'));

    const advice = {
      'if 8 hours are enough: add --time 8h': 'if 8 hours are enough: set "Time needed" to 8h',
      "model: add --gpus 1:'TITAN Xp',share=8g": 'model: ask for 1 × TITAN Xp · a share of 8g under "Another size"',
      'less memory: add -m 6g': 'less memory: set "Memory" to 6g under "Another size"',
      'add --node h1 (in docker and compose, the label ddocker.node=h1)': 'set "Host" to h1',
      'choose the host with --node, see "ddocker ps --name x"': 'choose the host with "Host", see "ddocker ps --name x"',
      'create it with -e NVIDIA_DISABLE_REQUIRE=1 to try': 'create it with the variable NVIDIA_DISABLE_REQUIRE=1 to try',
    };
    assert.deepEqual(await alice.evaluate(async texts => texts.map((await import('./advice.js')).nameFields), Object.keys(advice)), Object.values(advice));
    await click(alice, 'Overview');
  },

  async 'Back and a reload bring back searches, the order and the form, but no secret'(alice) {
    const returns = async check => {
      await click(alice, 'Hosts');
      await see(alice, '#hosts');
      await alice.goBack();
      await check();
      await load(alice);
      await check();
    };
    await alice.getByLabel('Filter').fill('FREE titan');
    await returns(async () => {
      assert.equal(await alice.getByLabel('Filter').inputValue(), 'FREE titan');
      assert.equal(await alice.locator('.tile').count(), 3);
    });

    member('submit', '--name', 'MixedCase', '--no-code', '--each', 'i=1,2', ...onH2, 'busybox', 'echo', '{"loss": {i}}');
    member('jobs', 'wait', 'MixedCase');
    await go(alice, '#/jobs');
    await alice.getByLabel('Search jobs').fill('none');
    await see(alice, '#jobs', 'Nothing matches');
    await alice.getByLabel('Search jobs').fill('mixed CASE');
    await returns(async () => assert.equal(await alice.getByLabel('Search jobs').inputValue(), 'mixed CASE'));
    await click(alice, 'Open MixedCase');
    await alice.getByRole('button', { name: 'Sort by loss' }).dblclick();
    await returns(() => see(alice, '#results [aria-sort=descending]', 'loss'));
    member('jobs', 'rm', 'MixedCase');

    await click(alice, 'New container');
    await alice.fill('[name=Image]', 'busybox');
    await alice.uncheck('[name=Wait]');
    await click(alice, 'Add a volume');
    await alice.getByLabel('Container path of volume 1').fill('/work');
    await click(alice, 'Add a secret');
    await alice.getByLabel('Name of secret 1').fill('TOKEN');
    await alice.getByLabel('Value of secret 1').fill('hf_value');
    assert.doesNotMatch(await alice.evaluate(() => JSON.stringify(history.state)), /hf_/);
    await returns(async () => {
      const values = await Promise.all(['Image', 'Container path of volume 1', 'Name of secret 1', 'Value of secret 1'].map(label => alice.getByLabel(label, { exact: true }).inputValue()));
      assert.deepEqual([...values, await alice.isChecked('[name=Wait]')], ['busybox', '/work', 'TOKEN', '', false]);
    });
    await click(alice, 'Create');
    await see(alice, 'form .problem', '1st secret has no value');
    await click(alice, 'Overview');
  },

  async 'a double click acts once, and an error stays on its page'(alice) {
    member('submit', '--name', 'twice', '--no-code', '--each', 'i=1,2', ...onH2, 'busybox', 'sh', '-c', 'exit $0', '{i}');
    spawnSync('bash', [memberCommand, 'jobs', 'wait', 'twice']); // it fails
    await click(alice, 'Open twice');
    await alice.getByRole('button', { name: 'Retry twice-1' }).dblclick({ position: { x: 4, y: 8 }, delay: 50 });
    await see(alice, '[data-name=twice-1]', /failed.*Retry/);
    assert.match(alice.url(), /#\/job\/twice$/);

    let questions = 0;
    const note = () => questions++;
    alice.on('dialog', note);
    await alice.getByRole('button', { name: 'Remove twice-2' }).dblclick({ delay: 300 });
    await alice.locator('[data-name=twice-2]').waitFor({ state: 'detached' });
    alice.off('dialog', note);
    assert.equal(questions, 1);

    await click(alice, 'Logs of twice-1');
    await alice.getByLabel('Path in twice-1').fill('/nothing');
    await click(alice, 'Download its files');
    await see(alice, '#notices', '/nothing');
    await click(alice, 'Overview');
    await see(alice, '#free');
    assert.equal(await alice.innerText('#notices'), '');
    member('jobs', 'rm', 'twice');
  },

  async 'a dismissed notice stays away in the next run'(alice, open) {
    for (const name of ['seen', 'unseen']) {
      member('submit', '--name', name, '--no-code', ...onH2, 'busybox', 'true');
      member('jobs', 'wait', name);
    }
    await see(newsOf(alice), 'li', 'unseen');
    await unfold(alice);
    await Promise.all([alice.waitForResponse(r => r.request().method() === 'POST'), click(newsOf(alice), 'Dismiss the notice about seen')]);

    const server = spawn('bash', [memberCommand, 'web', '--no-browser']);
    try {
      const later = await open(String(await once(server.stdout, 'data')).trim());
      await unfold(later);
      await see(newsOf(later), 'li', 'job unseen');
      assert.doesNotMatch(await newsOf(later).innerText(), /job seen/);
      await later.close();
    } finally {
      server.kill();
    }
    await click(newsOf(alice), 'Dismiss all');
    member('jobs', 'rm', '-f', 'seen', 'unseen');
  },

  async 'a paused container resumes, and its terminal is not left unasked'(alice) {
    member('run', '-d', '--name', 'idle', ...onH2, ...sleeper);
    member('pause', 'idle');
    const refused = [], note = r => r.ok() || refused.push(r.url());
    alice.on('response', note);
    await Promise.all([alice.waitForResponse('**/api/backup/*'), click(alice, 'Logs of idle')]);
    await click(alice, 'Resume idle');
    await click(alice, 'Terminal of idle');
    await see(alice, '.xterm-rows', '#');
    alice.off('response', note);
    assert.deepEqual(refused, []);

    await alice.keyboard.type('kept=yes\n');
    assert.match(await decline(alice, 'Overview'), /^Leave the terminal\?/);
    await alice.waitForURL(/terminal$/);
    await alice.locator('.xterm').click();
    await alice.keyboard.type('echo is $kept\n');
    await see(alice, '.xterm-rows', /is\syes/);
    await agree(alice, 'Overview');
    await see(alice, '#free');
    member('rm', '-f', 'idle');
  },

  async 'an administrator removes what a user has left'(_, open) {
    member('run', '--name', 'left', ...onH2, 'busybox', 'true');
    member('submit', '--name', 'over', '--no-code', ...onH2, 'busybox', 'true');
    member('jobs', 'wait', 'over');
    const carol = await open(adminAddress);
    for (const [button, row] of [['Remove left', '[data-name=left]'], ['Remove job over', '[data-job=over]']]) {
      await carol.getByLabel('Search containers').fill(button.split(' ').at(-1));
      assert.match(await agree(carol, button), /\? It belongs to alice\..*This will remove/s);
      await carol.locator(row).waitFor({ state: 'detached' });
    }
    await carol.close();
  },
};
