// The overview, the form, and a container's page.
const assert = require('assert');
const { adminAddress, click, configure, ddocker, go, load, look, see } = require('../tools.js');

async function tabTo(page, selector) {
  for (let i = 0; !await page.evaluate(s => document.activeElement.matches(s), selector); i++) {
    assert(i < 40, `Tab does not reach ${selector}`);
    await page.keyboard.press('Tab');
  }
}

module.exports = {
  async 'the overview answers in order'(alice) {
    await see(alice, '#free li', /3TITAN Xp/);
    await see(alice, '#free li', /0A100.*next about/);
    await see(alice, '.tile.held', /train93%bob/);
    await see(alice, '[aria-label="93% on average in the last hour"]');
    assert.deepEqual((await alice.locator('h2').allInnerTexts()).slice(0, 4), ['Free now', 'Queue', 'Yours', 'GPUs by host']);
    assert.deepEqual(await alice.locator('nav a').allInnerTexts(), ['Overview', 'Hosts', 'Storage']);
    await see(alice, '#yours .quota', 'GPU quota: unlimited');
    await alice.getByLabel('Filter').fill('bob');
    assert.equal(await alice.locator('.tile').count(), 2);
  },

  async 'the form explains bad input'(alice) {
    await click(alice, 'New container');
    await see(alice, '.choice', '<b>small</b>');
    await see(alice, '#why', 'It would run now');
    await alice.getByLabel('Another size').check();
    await alice.fill('[name=Memory]', '<i>lots');
    await see(alice, '#why', 'Invalid memory "<i>lots"');
    await alice.fill('[name=Memory]', '900t');
    await see(alice, '#why', 'No host could run it');
    await alice.getByLabel('1 A100').check();
    await alice.fill('[name=Image]', 'busybox');
    await alice.uncheck('[name=Wait]');
    for (const [field, text, answer] of [['Name', 'other', 'Tick "Wait in the queue"'], ['Name', 'site', 'already in use'], ['Command', 'echo "', 'quote']]) {
      await alice.fill(`[name=${field}]`, text);
      await click(alice, 'Create');
      await see(alice, 'form .problem', answer);
    }
    await click(alice, 'Overview');
  },

  async 'the form takes a model, a host, volumes, variables and secrets'(alice) {
    const secret = ' hf_<b>größe=1', carriers = [];
    const watch = r => (r.url() + r.postData()).includes('hf_') && carriers.push(new URL(r.url()).pathname);
    const add = async (thing, place, values) => {
      await click(alice, 'Add a ' + thing);
      for (const [title, value] of Object.entries(values)) await alice.getByLabel(`${title} of ${thing} ${place}`).fill(value);
    };
    alice.on('request', watch);
    await click(alice, 'New container');
    await alice.getByLabel('Another size').check();
    assert.deepEqual((await alice.locator('[name=Model] option').allInnerTexts()).slice(1, 4),
      ['Any model (3 of 5 free)', 'A100-SXM4-80GB (0 of 2 free)', 'TITAN Xp (3 of 3 free)']);
    await alice.selectOption('[name=Model]', 'TITAN Xp (3 of 3 free)');
    await alice.selectOption('[name=Host]', 'h2');
    await see(alice, '#why', 'No host could run it');
    await alice.selectOption('[name=Host]', 'h1');
    const command = `sh -c 'trap exit TERM; sleep 999 & wait'`;
    for (const [name, text] of Object.entries({ CPUs: '0.5', Memory: '64m', Count: '2', Image: 'busybox', Name: 'day', Command: command, Ports: '1' })) {
      await alice.fill(`[name=${name}]`, text);
    }
    await add('volume', 1, { 'Name or host path': '/etc', 'Container path': '/host' });
    await add('volume', 2, { 'Name or host path': 'work', 'Container path': '/work' });
    await add('volume', 3, { 'Name or host path': 'sets', 'Container path': '/data' });
    await alice.getByLabel('Read-only of volume 3').check();
    await add('variable', 1, { Name: 'SEED', Value: '7' });
    await add('variable', 2, { Name: 'BROWSER' }); // the server of the page has this one
    await add('secret', 1, { Name: 'HF_TOKEN', Value: secret });
    await add('secret', 2, { Name: 'WANDB_KEY', Value: 'hf_2' });
    await click(alice, 'Create');
    await see(alice, 'form .problem', '/etc');
    await click(alice, 'Remove volume 1');
    await see(alice, '#why', 'It would run now');
    await look(alice, 'filled-form');
    assert.doesNotMatch(await alice.content(), /hf_/);
    await click(alice, 'Create');
    await see(alice, '[data-name=day]', /running.*h1/);
    assert.equal(ddocker('exec', 'day', 'sh', '-c', 'echo "$SEED,${BROWSER-unset},$HF_TOKEN,$WANDB_KEY"'), `7,,${secret},hf_2\n`);
    assert.match(ddocker('inspect', 'day'), /"ddocker.secrets": "HF_TOKEN,WANDB_KEY"/);
    alice.off('request', watch);
    assert.deepEqual(carriers, ['/api/create', '/api/create']);
    assert.doesNotMatch(await alice.evaluate(() => JSON.stringify([localStorage, sessionStorage])), /hf_/);
  },

  async 'a container shows what it runs and how to connect'(alice) {
    const [details] = await Promise.all([alice.waitForResponse('**/api/details/*'), click(alice, 'Logs of day')]);
    assert.doesNotMatch(await details.text(), /hf_/);
    await see(alice, '#details', /sh -c 'trap exit TERM; sleep 999 & wait'.*0.5 cores · 64 MiB of memoryGPU \d \(TITAN Xp\).*sets → \/data \(read-only\)work → \/work/);
    await see(alice, '#connect', /forward day.*ssh day.ddocker.*ssh-remote\+day.ddocker \/.*\d:25\d{3}/);
    await alice.context().grantPermissions(['clipboard-read', 'clipboard-write']);
    await click(alice, 'Copy ssh day.ddocker');
    await see(alice, '#connect', 'Copied');
    assert.equal(await alice.evaluate(() => navigator.clipboard.readText()), 'ssh day.ddocker');
    await look(alice, 'container');
    await click(alice, 'Overview');
  },

  async 'the page lets only an administrator read and stop what others have'(alice, open) {
    assert.equal(await alice.locator('#others, .tile:has-text("bob") a').count(), 0);
    const refusal = (method, path) => alice.evaluate(async request => {
      const { ask } = await import('./api.js');
      return ask(...request).then(() => 'allowed', error => error.message);
    }, [method, path]);
    assert.match(await refusal('POST', '/containers/train/stop'), /bob/);
    await go(alice, '#/container/train@h3');
    await see(alice, 'main', 'are private: only bob and administrators');
    await click(alice, 'Back to the overview');
    const settings = JSON.parse(ddocker('config', 'show'));
    configure({ ...settings, visibility: 'own' });
    await see(alice, '.tile.held', 'somebody');
    const log = await alice.evaluate(async () => {
      const { stream } = await import('./api.js');
      return new Promise(ended => {
        setTimeout(ended, 60_000, 'allowed');
        stream('/logs/train', { ended });
      });
    });
    for (const answer of [log, await refusal('GET', '/details/train'), await refusal('POST', '/containers/train/stop')]) assert.match(answer, /No such container/);
    await go(alice, '#/container/train@h3');
    await see(alice, 'main', 'You have no container train');
    await click(alice, 'Back to the overview');

    const carol = await open(adminAddress);
    await see(carol, '#others [data-name=train]', 'bob');
    assert.deepEqual(await carol.locator('[data-name=day] .buttons > *').allInnerTexts(), ['Logs', 'Stop']);
    await look(carol, 'administrator');
    await click(carol, 'Logs of site');
    await see(carol, 'pre', '<img src=x> größer');
    await look(carol, 'logs-of-another');
    await click(carol, 'Overview');
    await carol.locator('.tile').getByRole('link', { name: 'day' }).first().click();
    await see(carol, '#details', '/work');
    await click(carol, 'Overview');
    const [question] = await Promise.all([carol.waitForEvent('dialog'), click(carol, 'Stop day')]);
    assert.equal(question.message(), 'Stop day? It belongs to alice.\n\nThis will stop:\n  - 1 container of alice on h1: day');
    await see(carol, '[data-name=day]', 'exited');
    assert.deepEqual(await carol.locator('[data-name=day] .buttons > *').allInnerTexts(), ['Logs', 'Remove']);
    await carol.close();
    configure(settings);
    await click(alice, 'Remove day');
    await see(alice, '#free li', /3TITAN Xp/);
  },

  async 'create by keyboard, and wait in line'(alice) {
    await tabTo(alice, 'header [href="#/new"]');
    await alice.keyboard.press('Enter');
    await see(alice, 'form');
    await tabTo(alice, '[name=Type]');
    await alice.keyboard.press('ArrowDown');
    for (const [field, text] of [['Image', 'busybox'], ['Name', 'sweep'], ['Command', `sh -c 'trap exit TERM; echo on $NVIDIA_VISIBLE_DEVICES; sleep 9999 & wait'`]]) {
      await tabTo(alice, `[name=${field}]`);
      await alice.keyboard.type(text);
    }
    await see(alice, '#why', /1st in the queue.*train \(bob\)/);
    await look(alice, 'form');
    await alice.keyboard.press('Enter'); // the focus has outlasted the updates
    await see(alice, '#line .mine', /sweep.*about/);
    await see(alice, '#week .week', 'bob');
    await look(alice, 'overview');
    await click(alice, 'Reasons of sweep');
    await see(alice, '#why', 'It is next in the queue');
    ddocker('rm', '-f', 'train');
    await see(alice, 'pre', 'on GPU-h3');
    await click(alice, 'Overview');
    await see(alice, '.tile.held', /sweep.*you/);
    await see(alice, '#line', 'The queue is empty');
  },

  async 'a freed card shows'(alice) {
    const took = [];
    for (let i = 0; i < 5; i++) {
      ddocker('create', '--gpus', '1:TITAN Xp', '--ports', '0', '--name', 'brief', 'busybox', 'sleep', '999');
      await see(alice, '#free li', /2TITAN/);
      ddocker('rm', '-f', 'brief');
      const began = Date.now();
      await alice.evaluate(() => new Promise((seen, fail) => {
        setTimeout(fail, 60_000, new Error('the card is not shown as free'));
        const check = () => (document.querySelectorAll('.tile.free').length === 3 ? seen() : setTimeout(check, 20));
        check();
      }));
      took.push(Date.now() - began);
    }
    console.log('  after', took.sort((a, b) => a - b).join(', '), 'ms');
  },

  async 'a forwarded port does not get the key'(alice) {
    const [site] = await Promise.all([alice.context().waitForEvent('page'), click(alice, 'Open 8000')]);
    await see(site, 'body', 'HTTP_USER_AGENT');
    assert.doesNotMatch(await site.innerText('body'), /COOKIE|REFERER|AUTH/);
    assert.deepEqual(await site.evaluate(() => [localStorage.length, document.cookie, opener]), [0, '', null]);
    assert.deepEqual(await alice.context().cookies(), []);
    await site.close();
    await see(alice, 'a.chip', 'at 127.0.0.1:');
  },

  async 'logs stay text, and bounded'(alice) {
    await click(alice, 'Logs of site');
    await see(alice, 'pre', '<img src=x> größer');
    await see(alice, 'pre div', /^100%\s*$/);
    assert.doesNotMatch(await alice.innerText('#screen'), /Earlier lines/);
    await look(alice, 'logs');
    ddocker('exec', 'site', 'sh', '-c', 'busybox seq 50000 >/proc/1/fd/1');
    await see(alice, 'pre', '50000');
    assert.equal(await alice.locator('pre div').count(), 5000);
    await see(alice, '#screen', 'Earlier lines are left out');
  },

  async 'type in the terminal'(alice) {
    await click(alice, 'Terminal of site');
    await see(alice, '.xterm-rows', '#');
    await alice.keyboard.type('busybox seq 100000; busybox stty size; printf "\\033[38;2;255;200;0mgröße $((6*7))\\033[0m\\n"; sleep 777\n');
    await see(alice, '.xterm-rows', /\d+\s1\d\d\s*größe\s42/);
    assert.equal(await alice.locator('.xterm-rows span', { hasText: /42$/ }).last().evaluate(e => getComputedStyle(e).color), 'rgb(255, 200, 0)');
    await look(alice, 'terminal');
    await alice.keyboard.press('Shift+Tab');
    assert.equal(await alice.locator('.shell:focus-within').count(), 0);
    assert.match(ddocker('top', 'site'), /sleep 777/);
    await click(alice, 'Overview');
    for (const end = Date.now() + 60_000; ddocker('top', 'site').includes('sleep 777');) assert(Date.now() < end, 'the shell was not hung up');
    await click(alice, 'Terminal of sweep');
    await see(alice, '.xterm-rows', '#');
    await alice.keyboard.type('exit\n');
    await see(alice, '#screen', 'The shell has ended');
    await click(alice, 'Overview');
  },

  async 'stop, start, stand in line again, remove'(alice) {
    await load(alice);
    for (const name of ['Stop sweep', 'Start sweep', 'Stop sweep']) await click(alice, name);
    await see(alice, '.tile.free', 'A100');
    ddocker('create', '--gpus', '1:A100-SXM4-80GB', '--ports', '0', '--name', 'quicker', 'busybox', 'sleep', '999');
    await click(alice, 'Start sweep');
    await see(alice, '#line .mine', 'sweep');
    await click(alice, 'Leave the queue sweep');
    await click(alice, 'Remove sweep');
    await alice.locator('[data-name=sweep]').waitFor({ state: 'detached' });
    assert.equal(await alice.innerText('#notices'), '');
  },
};
