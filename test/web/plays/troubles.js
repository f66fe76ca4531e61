// What goes wrong in a lab. Each play stands alone, and mends what it has broken.
const assert = require('assert');
const { execFileSync } = require('child_process');
const { adminAddress, agree, click, ddocker, go, lab, load, look, member, memberAddress, save, see, sleeper } = require('../tools.js');

const on = host => ['-l', 'ddocker.node=' + host];
const ticker = ['busybox', 'sh', '-c', 'trap exit TERM; echo first line; sleep 999 & wait'];
const print = (name, line) => member('exec', name, 'sh', '-c', `echo ${line} >/proc/1/fd/1`);

async function fillForm(page, fields) {
  await click(page, 'New container');
  await page.getByLabel('Another size').check();
  for (const [name, text] of Object.entries(fields)) await page.fill(`[name=${name}]`, text);
}

// awaitHost returns when the page offers a host for new containers again.
async function awaitHost(page, host) {
  await go(page, '#/hosts/' + host);
  await page.locator('#hosts tbody tr', { hasText: 'alive', hasNotText: 'answer' }).waitFor();
  await click(page, 'Overview');
}

module.exports = {
  async 'trouble: a mistyped image is named, and leaves nothing behind'(alice) {
    await fillForm(alice, { Name: 'typo', Command: 'true' });
    for (const [image, answer] of [
      ['busybx', 'has no image busybx, and could not pull it: check its spelling'], ['busybox:latst', 'has no image busybox:latst'],
      ['BusyBox', 'Invalid image "BusyBox"'], ['busybox latest', 'Invalid image "busybox latest"'],
    ]) {
      await alice.fill('[name=Image]', image);
      await click(alice, 'Create');
      await see(alice, 'form .problem', answer);
      assert.throws(() => member('inspect', 'typo'));
    }
    await look(alice, 'mistyped-image');
    await alice.fill('[name=Image]', 'busybox');
    await click(alice, 'Create');
    await see(alice, '#yours');
    member('rm', '-f', 'typo');
  },

  async 'trouble: a host is down, and comes back'(alice) {
    member('run', '-d', '--name', 'far', ...on('h3'), ...ticker);
    await click(alice, 'Logs of far');
    await see(alice, 'pre', 'first line');
    lab('cut', '3');
    await see(alice, '[data-name=far]', /unknown.*h3.*its host does not answer/);
    await click(alice, 'Download the whole log');
    await see(alice, '#notices', 'h3');
    await click(alice, 'Close');
    await see(alice, '#screen [role=status]', 'h3');
    await see(alice, 'pre', 'first line');
    await look(alice, 'host-down');

    const tab = await alice.context().newPage();
    await load(tab, new URL('/#/', memberAddress).href);
    await see(tab, '.rack', /h3down/);
    await fillForm(tab, { Image: 'busybox', Name: 'near', Command: 'true' });
    await tab.selectOption('[name=Host]', 'h3 (down)');
    await tab.uncheck('[name=Wait]');
    await click(tab, 'Create');
    await see(tab, 'form .problem', 'h3');
    await go(tab, '#/move/far');
    await see(tab, '#plan .problem', 'h3');
    await click(tab, 'Storage');
    await see(tab, '[data-host=h3]', 'Incomplete: host h3');
    await tab.close();

    lab('mend', '3');
    await see(alice, '[data-name=far]', /running.*Up /);
    print('far', 'second line');
    await see(alice, 'pre', /^first line\s+second line\s*$/);
    await awaitHost(alice, 'h3');
    member('rm', '-f', 'far');
  },

  async 'trouble: a program fills the disk'(alice) {
    member('run', '-d', '--name', 'guest', ...on('h2'), ...sleeper);
    member('run', '-d', '--name', 'glutton', ...on('h1'), 'busybox', 'sh', '-c', 'busybox dd if=/dev/zero of=/f bs=1M count=250');
    await see(alice, '.rack', /h1disk full/);
    // The engine could not save that end, and its agent may look only once a minute.
    await alice.locator('[data-name=glutton]', { hasText: /exited.*Exited \(1\)/ }).waitFor({ timeout: 150_000 });
    await click(alice, 'Logs of glutton');
    await see(alice, '#screen', 'The log ends here');

    await fillForm(alice, { Image: 'busybox', Name: 'late', Command: 'true' });
    await alice.selectOption('[name=Host]', 'h1 (disk full)');
    await alice.uncheck('[name=Wait]');
    await see(alice, '#why', 'its disk is full');
    await click(alice, 'Create');
    await see(alice, 'form .problem', /h1.*disk is full/);
    await go(alice, '#/move/guest');
    await see(alice, '#plan', 'would go to h3');
    assert.deepEqual(await alice.locator('[name=Host] option').allInnerTexts(), ['The best host', 'h2 (current host)', 'h3']);

    await go(alice, '#/storage/h1');
    await see(alice, '#items li:first-child', 'glutton');
    await click(alice, 'Remove container glutton');
    await see(alice, '#notices', 'Removed container glutton');
    await awaitHost(alice, 'h1');
    member('rm', '-f', 'guest');
  },

  async 'trouble: the agents restart under an open log, terminal and form'(alice) {
    member('run', '-d', '--name', 'steady', ...on('h2'), ...ticker);
    const [shell, form] = [await alice.context().newPage(), await alice.context().newPage()];
    await load(shell, new URL('/#/container/steady/terminal', memberAddress).href);
    await see(shell, '.xterm-rows', '#');
    await load(form, new URL('/#/', memberAddress).href);
    await fillForm(form, { Image: 'busybox', Name: 'later', Command: 'true' });
    await click(alice, 'Logs of steady');
    await see(alice, 'pre', 'first line');

    lab('halt', '1', 'KILL');
    await see(alice, '#notices', 'The page shows the cluster as of');
    await click(form, 'Create');
    await see(form, 'form .problem', 'agent');
    await see(alice, 'pre', 'first line');
    await see(shell, '#screen [role=status]', /connection.*lost/);
    lab('agent', '1');
    await alice.locator('#notices p').waitFor({ state: 'detached' });
    await awaitHost(shell, 'h1');
    print('steady', 'second line');
    await see(alice, 'pre', /^first line\s+second line\s*$/);
    await click(form, 'Create');
    await see(form, '#yours');

    await go(shell, '#/container/steady/terminal');
    await see(shell, '.xterm-rows', '#');
    lab('halt', '2');
    await see(shell, '#screen [role=status]', 'The connection was lost');
    await see(shell, '[data-name=steady]', 'unknown');
    lab('agent', '2');
    await awaitHost(form, 'h2');
    await see(shell, '#screen [role=status]', 'Shift+Tab'); // a new shell has opened
    await see(shell, '.xterm-rows', '#');
    await shell.keyboard.type('echo third line >/proc/1/fd/1\n');
    await see(alice, 'pre', /^first line\s+second line\s+third line\s*$/);

    await Promise.all([shell.close(), form.close()]);
    member('rm', '-f', 'steady', 'later');
    await click(alice, 'Back to the overview');
  },

  async 'trouble: a download that breaks off is no file'(alice) {
    member('submit', '--name', 'bulk', '--no-code', ...on('h3'), 'busybox', 'sh', '-c',
      'mkdir /out; busybox dd if=/dev/urandom of=/out/f bs=1M count=40; busybox dd if=/out/f bs=1M count=20 | busybox base64');
    member('jobs', 'wait', 'bulk');
    await click(alice, 'Open bulk');
    await alice.getByLabel('Path in bulk').fill('/out');
    await see(alice, '#screen', 'The log ends here');

    for (const [button, file, strike, mend] of [
      ['Download its files', 'bulk-out.tar', ['halt', '3', 'KILL'], ['agent', '3']],
      ['Download the whole log', 'bulk.log', ['halt', '3'], ['agent', '3']],
      ['Download its files', 'bulk-out.tar', ['cut', '3'], ['mend', '3']],
    ]) {
      lab('narrow', '3', '4mbit');
      const [download] = await Promise.all([alice.waitForEvent('download'), click(alice, button)]);
      lab(...strike);
      await see(alice, '#notices', `The download has failed: ${file} broke off`);
      assert.notEqual(await download.failure(), null, `the browser has taken a part of ${file} for the whole`);
      lab('mend', '3');
      lab(...mend);
      await awaitHost(alice, 'h3');
      await click(alice, 'Open bulk');
      await alice.getByLabel('Path in bulk').fill('/out');
    }
    assert.match(execFileSync('tar', ['tvf', (await save(alice, 'Download its files'))[1]]).toString(), / 41943040 .*out\/f/);
    assert.equal(await alice.innerText('#notices'), '');
    member('jobs', 'rm', 'bulk');
    await click(alice, 'Back to the overview');
  },

  async 'trouble: a GPU that is drained or withheld is not free, and says why'(alice) {
    const titan = 'gpu mem=12288 util=0 model=NVIDIA TITAN Xp';
    ddocker('node', 'drain', 'h1', '--gpu', '0', '--reason', 'its fan rattles');
    lab('gpus', '1', titan, titan.replace('gpu', 'gpu fabric=2'), titan);
    await see(alice, '.tile.closed', /^0 .*Drained.*its fan rattles/);
    await see(alice, '.tile.closed', /^1 .*Unavailable.*withheld: its NVLink fabric is not ready/);
    await see(alice, '#free li', /1TITAN Xp/);
    await look(alice, 'closed-gpus');
    ddocker('node', 'activate', 'h1', '--gpu', '0');
    lab('gpus', '1', titan, titan, titan);
    await see(alice, '#free li', /3TITAN Xp/);
  },

  async 'trouble: a drain moves what runs and what rests, with its files'(alice, open) {
    member('run', '-d', '--name', 'busy', '-v', 'thesis:/v', ...on('h2'), 'busybox', 'sh', '-c', 'trap exit TERM; echo start >>/v/starts; busybox cat /v/starts; echo up; sleep 999 & wait');
    member('run', '--name', 'resting', ...on('h2'), 'busybox', 'sh', '-c', 'echo kept >/f');
    await click(alice, 'Logs of busy');
    await see(alice, 'pre', 'up');

    const carol = await open(adminAddress);
    await click(carol, 'Hosts');
    await click(carol, 'Moves from h2');
    await carol.getByLabel('Now').check();
    await carol.getByLabel('Reason').fill('<b>new</b> fans');
    assert.match(await agree(carol, 'Drain and move'), /^Stop and move all running containers of h2 now\?.*busy/s);
    for (const name of ['busy', 'resting']) await see(carol, `#evacuees [data-name=${name}]`, /moved.*alice · to h[13]/);
    await see(carol, '#evacuees [role=status]', /^(\d+) of \1 containers moved/);
    await look(carol, 'drained');

    await see(alice, '[data-name=busy]', /running.*h[13]/);
    await see(alice, 'pre', /start\s+start\s+up/);
    assert.match(member('cp', 'resting:/f', '-').toString(), /kept/);
    await click(alice, 'Overview');
    await see(alice, '.rack', /h2drained.*carol.*<b>new<\/b> fans/);
    await click(carol, 'Hosts');
    await click(carol, 'Activate h2');
    await carol.close();
    await awaitHost(alice, 'h2');
    member('rm', '-f', 'busy', 'resting');
  },
};
