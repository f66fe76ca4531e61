// Disks, what fills them, and datasets.
const assert = require('assert');
const { adminAddress, click, ddocker, dir, lab, look, member, see } = require('../tools.js');

module.exports = {
  async 'a full disk shows, and its owner cleans up'(alice, open) {
    const fill = (file, mib) => ['busybox', 'dd', 'if=/dev/zero', 'of=' + file, 'bs=1M', 'count=' + mib];
    const onH1 = ['-l', 'ddocker.node=h1'];
    member('rm', '-f', 'nb');
    member('submit', '--name', 'grid', '--no-code', '--each', 'i=1,2', '-l', 'ddocker.node=h2', 'busybox', 'sh', '-c', 'exit $(({i} - 1))');
    ddocker('run', '--rm', ...onH1, '-v', 'data:/v', ...fill('/v/f', 40));
    member('run', '--name', 'draft', '-l', 'ddocker.node=h2', '-v', 'drafts:/v', ...fill('/f', 1));
    member('commit', 'draft', 'team/env:1');
    member('volume', 'backup', 'drafts', '24h');
    member('volume', 'backup', 'drafts', 'now');
    const free = ddocker('system', 'df', '--by', 'disk', '--format', '{{if eq .Host "h1"}}{{.FreeBytes}}{{end}}');
    assert(free > 0 && free < 200 * 2 ** 20, 'h1 has no small disk: ' + free);
    member('run', '--rm', ...onH1, '-v', 'data:/v', ...fill('/v/f', Math.floor(free / 2 ** 20) - 6));
    for (const host of ['2', '3']) lab('exec', host, 'docker', 'volume', 'create', 'old');
    const carol = await open(adminAddress);
    await see(alice, '.rack', /h1disk full.*MB of disk free.*Unavailable/);
    await see(alice, '#free li', /0TITAN Xp/);
    await alice.screenshot({ path: `${dir}/disk-full.png`, fullPage: true });

    let walks = 0;
    alice.on('request', r => { walks += r.url().endsWith('/api/storage'); });
    await click(alice, 'Storage');
    await see(alice, '[data-host=h1]', /disk full.*of 210 MB free.*you 1\d\d MB.*root 42 MB/);
    await see(alice, '#items li:first-child', /^data volume h1 · created .* ago · last use unknown1\d\d MB/);
    await see(alice, '[data-item="volume drafts"]', /last used .* ago · needed by container draft/);
    assert.equal(await alice.locator('[data-item="volume data"], [data-item="volume old"], [data-item="container site"] button').count(), 1);
    await click(carol, 'Storage');
    await see(carol, '[data-item="volume data--alice"]', 'alice');
    await look(carol, 'storage');

    const remove = async (page, item, hasText) => {
      const row = page.locator(`[data-item="${item}"]`, { hasText });
      const [question] = await Promise.all([page.waitForEvent('dialog'), row.getByRole('button').click()]);
      await row.waitFor({ state: 'detached' });
      return question.message();
    };
    member('jobs', 'retry', 'grid');
    await click(alice, 'Remove job grid');
    await see(alice, '#items .problem', 'started again meanwhile');
    member('inspect', 'grid-1', 'grid-2');
    await alice.screenshot({ path: `${dir}/storage-of-a-user.png`, fullPage: true });
    assert.equal(await remove(alice, 'volume data'), 'Remove volume data?\n\nThis will remove:\n  - 1 volume of alice on h1: data (with all files)');
    for (const item of ['image team/env:1', 'backup notes', 'volume backup drafts']) await remove(alice, item);
    assert.match(await remove(carol, 'container draft'), /container of alice on h2: draft/);
    assert.match(await remove(carol, 'volume old', 'h3'), /volume without an owner on h3: (h3\/)?old/);
    await click(alice, 'Remove container draft');
    await see(alice, '#items .problem', 'No such container');
    await carol.close();
    assert.throws(() => member('jobs', 'wait', 'grid'), { status: 1 });
    assert.equal(walks, 1);
    await click(alice, 'Refresh');
    await see(alice, '[data-item="volume drafts"] button');
    await remove(alice, 'job grid');
    const left = ddocker('system', 'df', '--by', 'item', '--format', '{{.Kind}} {{.Name}} {{.Host}}').split('\n');
    assert.deepEqual(left.filter(line => /data|old|grid|env|backup|draft/.test(line)).sort(), ['volume data h1', 'volume drafts h2', 'volume h2/old h2']);
  },

  async 'thousands of items stay text, and can be searched'(alice) {
    const Items = Array.from({ length: 5000 }, (_, i) => ({ Kind: 'volume', ID: i, Name: `<b>v${i}</b>`, Owner: 'alice', Sizes: { h1: i } }));
    await alice.route('**/api/storage', route => route.fulfill({ json: { Items, Rows: [], Missing: [], Space: [{ Host: 'h1', Missing: 'does not answer' }] } }));
    await click(alice, 'Refresh');
    await see(alice, '#disks', 'Incomplete: host h1 does not answer');
    await click(alice, 'Show more');
    assert.equal(await alice.locator('[data-item]').count(), 100);
    await alice.getByLabel('Search items').fill('v77<');
    assert.deepEqual(await alice.locator('[data-item] b').allInnerTexts(), ['<b>v77</b>']);
    await alice.unrouteAll();
    await click(alice, 'Overview');
  },

  async 'the form mounts a dataset of a colleague'(alice) {
    ddocker('run', '--name', 'source', 'busybox', 'sh', '-c', 'mkdir /set; echo cat >/set/labels');
    ddocker('dataset', 'create', 'pets', 'source:/set');
    ddocker('dataset', 'share', 'pets');
    member('dataset', 'create', 'digits', '.');
    await click(alice, 'New container');
    await alice.getByLabel('Another size').check();
    for (const [name, text] of Object.entries({ Image: 'busybox', Name: 'reader', Command: `sh -c 'trap exit TERM; sleep 999 & wait'` })) await alice.fill(`[name=${name}]`, text);
    for (const [i, name] of ['digits', 'root/pets'].entries()) {
      await click(alice, 'Add a dataset');
      await alice.getByLabel(`Name of dataset ${i + 1}`).selectOption(name);
      await alice.getByLabel(`Container path of dataset ${i + 1}`).fill('/in' + i);
    }
    await alice.getByLabel('Writable of dataset 2').check();
    await alice.getByLabel('Version of dataset 2').fill('7');
    await click(alice, 'Add a volume');
    await see(alice, '#why', 'No such dataset: root/pets@7');
    await alice.getByLabel('Version of dataset 2').fill('');
    await alice.getByLabel('Name or host path of volume 1').fill('digits');
    await alice.getByLabel('Container path of volume 1').fill('/mistake');
    await see(alice, '#why', 'It would');
    await look(alice, 'form-with-datasets');
    await click(alice, 'Create');
    await see(alice, 'form .problem', /digits.*dataset|dataset.*digits/);
    await alice.getByLabel('Name or host path of volume 1').fill('notes');
    await click(alice, 'Create');
    await see(alice, '[data-name=reader]', 'running');
    assert.equal(ddocker('exec', 'reader', 'sh', '-c', 'echo dog >>/in1/labels; busybox cat /in1/labels'), 'cat\ndog\n');
    await click(alice, 'Logs of reader');
    await see(alice, '#details', /digits@1 → \/in0 \(read-only\)pets@1 → \/in1 \(writes are thrown away\)/);
    assert.doesNotMatch(await alice.innerText('#details'), /[0-9a-f]{32}/);
    await click(alice, 'Overview');
    member('rm', '-f', 'reader');
  },
};
