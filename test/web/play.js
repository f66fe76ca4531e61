// play.js DIR LAB.SH MEMBER'S-ADDRESS ADMINISTRATOR'S-ADDRESS MEMBER'S-DDOCKER: goes through every page in the lab of web_test.go.
// The variable PLAYS, a regular expression, chooses plays by name. Most plays need those before them.
const assert = require('assert');
const { execFileSync, execSync, spawnSync } = require('child_process');
const axe = require('axe-core');
const { readFileSync } = require('fs');
const { chromium } = require('playwright-core');
const [dir, script, memberAddress, adminAddress, memberCommand] = process.argv.slice(2);

const lab = (...args) => execFileSync(script, args, { stdio: 'pipe', timeout: 120_000 }).toString();
const ddocker = (...args) => lab('exec', '1', process.env.DDOCKER_BIN, ...args);
const member = (...args) => execFileSync('bash', [memberCommand, ...args], { stdio: 'pipe', timeout: 120_000 });
const configure = settings => execFileSync(script, ['exec', '1', process.env.DDOCKER_BIN, 'config', 'apply', '--yes', '-'], { input: JSON.stringify(settings), stdio: 'pipe', timeout: 120_000 });
const see = (page, selector, hasText) => page.locator(selector, { hasText }).first().waitFor();
const click = (page, name) => page.getByRole('button', { name }).or(page.getByRole('link', { name })).click();
const newsOf = page => page.getByRole('log', { name: 'Notices' });
const unfold = page => newsOf(page).getByRole('button', { name: /^\d+ (more )?notices?/, expanded: false }).click();
const complaints = [];
let duringQuestion; // runs once, before the next question gets its OK

// agree presses a button, calls meanwhile while its question is open, and returns the question.
async function agree(page, button, meanwhile) {
  duringQuestion = meanwhile;
  const [question] = await Promise.all([page.waitForEvent('dialog'), click(page, button)]);
  return question.message();
}

// look saves a page light and dark, wide and narrow, and checks that it fits and can be read.
async function look(page, name) {
  for (const [width, colorScheme] of [[360, 'light'], [360, 'dark'], [1200, 'dark'], [1200, 'light']]) {
    const view = `${name}-${width}-${colorScheme}`;
    await page.setViewportSize({ width, height: 720 });
    await page.emulateMedia({ colorScheme });
    await page.screenshot({ path: `${dir}/${view}.png`, fullPage: true, caret: 'initial' });
    const found = await page.evaluate(async () => [
      ...[...document.querySelectorAll('html, .panel, .tile')].filter(e => e.scrollWidth > e.clientWidth).map(e => `too wide: ${e.tagName}.${e.className}`),
      ...(await axe.run({ runOnly: ['wcag2a', 'wcag2aa'], preload: false })).violations.map(v => `${v.id}: ${v.nodes[0].html} ${v.nodes[0].failureSummary}`),
    ]);
    complaints.push(...found.map(text => `${view}: ${text}`));
  }
}

// load goes to an address, or reloads the page. Chromium drops the requests that wait for a connection whenever this
// machine gets or loses an address, as it does with each other lab. A page that lacks a module stays empty.
async function load(page, address) {
  let dropped = false;
  const note = r => { dropped ||= r.resourceType() === 'script' && r.failure().errorText === 'net::ERR_NETWORK_CHANGED'; };
  page.on('requestfailed', note);
  await (address ? page.goto(address) : page.reload());
  page.off('requestfailed', note);
  if (dropped) await load(page);
}

// save returns the name and the path of the file that a button downloads.
async function save(page, button) {
  const [file] = await Promise.all([page.waitForEvent('download'), click(page, button)]);
  return [file.suggestedFilename(), await file.path()];
}

const column = (page, n) => page.locator(`#results tbody td:nth-child(${n})`).allInnerTexts();

async function tabTo(page, selector) {
  for (let i = 0; !await page.evaluate(s => document.activeElement.matches(s), selector); i++) {
    assert(i < 40, `Tab does not reach ${selector}`);
    await page.keyboard.press('Tab');
  }
}

const plays = {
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
    await alice.evaluate(() => { location.hash = '#/container/train@h3'; });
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
    await alice.evaluate(() => { location.hash = '#/container/train@h3'; });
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
    assert.deepEqual(await carol.locator('[data-name=day] .buttons > *').allInnerTexts(), ['Logs']);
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

  async 'an answer spares a newer run of the job'(alice) {
    const submit = (...words) => member('submit', '--name', 'rr', '--no-code', '-l', 'ddocker.node=h2', ...words);
    const sleeper = ['busybox', 'sh', '-c', 'trap exit TERM; sleep 999 & wait', '{i}'];
    const members = () => member('ps', '-aq', '--filter', 'name=^rr').toString().trim().split('\n').length;
    submit('--each', 'i=1,2', 'busybox', 'echo', '{i}');
    member('jobs', 'wait', 'rr');
    await see(alice, '[data-job=rr]', '2 done');
    assert.match(await agree(alice, 'Remove job rr', () => submit('--rerun', '--each', 'i=1,2,3', ...sleeper)), /2 job members/);
    await see(alice, '#notices', 'another run has taken its name');
    assert.equal(members(), 5);

    await see(alice, '[data-job=rr]', '3 running');
    await agree(alice, /^Stop job rr$/, () => {
      member('jobs', 'stop', 'rr');
      submit('--rerun', '--each', 'i=1,2', ...sleeper);
    });
    await see(alice, '#notices', 'another run has taken its name');
    await see(alice, '[data-job=rr]', '2 running');
    member('jobs', 'rm', '-f', ...member('jobs', '-q').toString().match(/^rr.*/gm));
    await click(alice, 'Close');
  },

  async 'an answer removes one member with its uncollected output'(alice) {
    member('submit', '--name', 'part', '--no-code', '--each', 'i=0,999', '--output', 'parts:/out', '-l', 'ddocker.node=h2', 'busybox',
      'sh', '-c', 'trap exit TERM; mkdir /out; sleep $0 & wait', '{i}');
    await click(alice, 'Open part');
    assert.match(await agree(alice, 'Remove part-1'), /1 job member of alice on h2: part-1 .*not been collected/);
    await alice.locator('[data-name=part-1]').waitFor({ state: 'detached' });
    member('jobs', 'rm', '-f', 'part');
    await click(alice, 'Overview');
  },

  async 'an answer to a stop is informed of --rm'(alice) {
    member('run', '-d', '--rm', '--init', '--name', 'fleeting', 'busybox', 'sleep', '999');
    await see(alice, '[data-name=fleeting]', 'deleted when it stops');
    await click(alice, 'Logs of fleeting');
    await see(alice, '#details', 'It has --rm');
    assert.match(await agree(alice, 'Stop fleeting'), /^Stop and delete fleeting\?.*This will remove.*because it has --rm/s);
    await click(alice, 'Back to the overview');
  },

  async 'an answer to "Leave the queue" spares what has started'(alice) {
    const run = name => member('run', '-d', '--init', '--wait', '--gpus', '3:TITAN Xp', '--name', name, 'busybox', 'sleep', '999');
    run('ahead');
    run('behind');
    await agree(alice, 'Leave the queue behind', () => {
      member('rm', '-f', 'ahead');
      for (const end = Date.now() + 60_000; !ddocker('inspect', 'behind').includes('"Running": true');) assert(Date.now() < end, 'it has not started');
    });
    await see(alice, '#notices', 'behind has started');
    await see(alice, '[data-name=behind]', 'running');
    member('rm', '-f', 'behind');
    await click(alice, 'Close');
  },

  async 'an answer spares a new version of a dataset'(alice) {
    const create = text => {
      member('run', '--name', 'writer', 'busybox', 'sh', '-c', `mkdir /set; echo ${text} >/set/f`);
      member('dataset', 'create', 'notes', 'writer:/set');
      member('rm', 'writer');
    };
    ['one', 'two'].forEach(create);
    await click(alice, 'Storage');
    assert.match(await agree(alice, 'Remove dataset notes', () => create('three')), /notes@1, notes@2 *$/m);
    await see(alice, '[data-item="dataset notes"] .problem', 'since the question');

    await alice.getByLabel('Version of notes').selectOption('1');
    await look(alice, 'versions');
    assert.match(await agree(alice, 'Remove dataset notes'), /1 dataset version of alice: notes@1/);
    await see(alice, '[data-item="dataset notes"]', /version 2/);
    assert.match(await agree(alice, 'Remove dataset notes'), /notes@2, notes@3/);
    await alice.locator('[data-item="dataset notes"]').waitFor({ state: 'detached' });
    await click(alice, 'Close');
    await click(alice, 'Overview');
  },

  async 'the job of a colleague is private until it is shared'(alice) {
    ddocker('submit', '--name', 'theirs', '--no-code', '--each', 'i=1,2', '-l', 'ddocker.node=h2', 'busybox', 'sh', '-c', 'echo loss is $((6 * 7))', '{i}');
    ddocker('jobs', 'wait', 'theirs');
    const refused = [], note = r => r.status() === 403 && refused.push(r.url());
    alice.on('response', note);
    await alice.evaluate(() => { location.hash = '#/job/theirs'; });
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
    await alice.evaluate(() => { location.hash = '#/jobs'; });
    await alice.getByLabel('Search jobs').fill('none');
    await see(alice, '#jobs', 'Nothing matches');
    await alice.getByLabel('Search jobs').fill('nce');
    await click(alice, 'Open once');
    member('jobs', 'rm', 'once');
    await click(alice, 'Back to the overview');
  },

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
    await click(news, 'Dismiss the notice about d');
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

  async 'a start offers another host, and a backup shows its age'(alice) {
    await click(alice, 'Stop notes');
    await see(alice, '[data-name=notes]', 'exited');
    ddocker('run', '-d', '--init', '--name', 'squatter', '-l', 'ddocker.node=h2', '-p', '18899:80', 'busybox', 'sleep', '999');
    const [offer] = await Promise.all([alice.waitForEvent('dialog'), click(alice, 'Start notes')]);
    const [, to] = offer.message().match(/port 18899.*\n\n(h\d) has enough free resources. Move notes there \(.*B\)\?/s) ?? assert.fail(offer.message());
    await see(alice, '.solved', 'notes moved from h2 to ' + to);
    await see(alice, '[data-name=notes]', 'running');
    member('backup', 'notes', '24h');
    const [, keeper] = member('backup', 'notes', 'now').toString().match(/(h\d) has the backup/);
    await click(alice, 'Logs of notes');
    await see(alice, 'main p', new RegExp(`backed up every 24h. The backup on ${keeper} is (under a minute|\\d min) old`));
    await click(alice, 'Overview');
  },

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

  async 'a sweep ends in a table, a plot, a record and downloads'(alice) {
    member('submit', '--name', 'fit', '--each', 'lr=1e-4,1e-3,1e-2,1', '--data', 'digits:/data', '--output', 'model:/out', 'busybox', 'sh', '-c',
      `mkdir /out; echo $0 >/out/lr; busybox seq 3000; case $0 in 1e-4) n=9;; 1e-3) n=0.123456789;; 1e-2) n=10;; 1) n=NaN;; esac; echo "{ \\"<i>loss\\": $n, \\"epochs\\": 3 }"`, '{lr}');
    member('jobs', 'wait', 'fit');
    let reads = 0;
    const countReads = r => { reads += /api\/(results\?job=fit&|records\/fit\?)member=&/.test(r.url()); };
    alice.on('request', countReads);
    await click(alice, 'Open fit');
    await click(alice, 'Sort by <i>loss');
    assert.deepEqual(await column(alice, 4), ['0.12346', '9', '10', 'NaN']);
    await click(alice, 'Sort by <i>loss');
    assert.deepEqual(await column(alice, 2), ['1e-2', '1e-4', '1e-3', '1']);
    await see(alice, '#plot', /lr \(log scale\)Lowest: fit-2.*1 row without a finite <i>loss/);
    await see(alice, '#record', /model@1 ready.*busybox.*sh -c .* ….*lr = 1e-4, 1e-3, 1e-2, 1.*digits@1/);
    await look(alice, 'results');

    const [name, archive] = await save(alice, 'Download the output');
    assert.equal(name, 'model@1.tar');
    assert.equal(execFileSync('tar', ['xOf', archive, '--wildcards', '*fit-2/lr']).toString(), '1e-3\n');
    alice.off('request', countReads);
    assert.equal(reads, 2);

    await alice.locator('#plot svg').getByRole('link', { name: 'fit-2: <i>loss 0.123456789 at lr=1e-3' }).click();
    await see(alice, '#record', /model@1.*' 1e-3.*lr = 1e-3.*digits@1Hosth\d/);
    await see(alice, '#details', 'digits@1 → /data');
    const [logName, log] = await save(alice, 'Download the whole log');
    assert.equal(logName, 'fit-2.log');
    assert.match(readFileSync(log, 'utf8'), /^1\n2\n[\d\n]*\n3000\n\{.*\}\n$/);
    await look(alice, 'member');
    await click(alice, 'All members of fit');
  },

  async 'the results of 500 members can be read, also without metrics'(alice) {
    const Rows = Array.from({ length: 500 }, (_, i) => ({ Job: 'fit', Members: [`fit-${i + 1}`], IsDone: i % 50 > 0, IsUnread: i === 7 }));
    const backwards = [...Rows.keys()].reverse();
    const Columns = [
      ['NAME', '', i => `fit-${i + 1}`],
      ['value', 'seed', i => i + 1], ['value', 'net', i => `a-family-of-networks/${i % 25}b`], ['value', 'decay', i => [0, 1e-5, 1e-4, 1e-2][i % 4]],
      ['STATE', '', i => (i % 50 ? 'done' : 'stopped')],
      ['metric', 'loss', i => ({ 3: '-Infinity', 7: '' })[i] ?? (1 + i % 25 / 10 + Math.sin(i) / 3).toFixed(4)], ['metric', 'epochs', i => (i === 7 ? '' : 3)],
    ].map(([Kind, Name, cell]) => ({ Kind, Name, Title: Name, IsSetting: Kind === 'value', IsResult: Kind === 'metric', Cells: Rows.map((_, i) => String(cell(i))), Ascending: backwards }));
    const job = await alice.evaluate(async () => (await import('./api.js')).ask('GET', '/ddocker/jobs/fit'));
    Object.assign(job.Output, { Uncollected: 10, LeftOut: { count: 3, paths: ['<b>debug.log'] }, Lacking: { count: 1, paths: ['fit-9'] } });
    await alice.route('**/api/ddocker/jobs/fit', route => route.fulfill({ json: job }));
    await alice.route('**/api/results?*', route => route.fulfill({ json: { Rows, Columns, Problem: 'the results of fit-8 are missing' } }));
    await load(alice);
    await see(alice, '#record', /without 10 stopped members.*cannot hold them: <b>debug.log and 2 more.*output's path: fit-9/);
    await see(alice, '#results', 'The results of fit-8 are missing');
    assert.equal(await alice.locator('#plot circle').count(), 498);
    const ticks = () => alice.locator('#plot .below').allTextContents();
    assert.deepEqual(await ticks(), ['0', '100', '200', '300', '400', '500']);
    await alice.getByLabel('Setting').selectOption('decay');
    assert.deepEqual(await ticks(), ['0', '0.00001', '0.0001', '0.01']);
    await alice.getByLabel('Setting').selectOption('net');
    assert.equal((await ticks()).length, 13);
    await look(alice, 'many-results');
    await alice.getByLabel('Number to plot').selectOption('epochs');
    await see(alice, '#plot .foot', 'Lowest: fit-2 (3)');
    await click(alice, 'Show all 500 rows');
    await click(alice, 'Sort by loss');
    const order = await column(alice, 1);
    assert.deepEqual([order.length, order[0], order.at(-1)], [500, 'fit-500', 'fit-1']);

    await alice.route('**/api/results?*', route => route.fulfill({ json: { Rows, Columns: Columns.filter(c => !c.IsResult) } }));
    await alice.route('**/api/ddocker/datasets', route => route.fulfill({ status: 502, json: { message: 'the agent does not answer' } }));
    await load(alice);
    await see(alice, '#results', 'If members print a JSON object');
    await see(alice, '#record', 'model@1');
    assert.equal(await alice.locator('#plot').count(), 0);
    await click(alice, 'New container');
    await see(alice, 'form', 'Add a volume');
    assert.doesNotMatch(await alice.innerText('main'), /Add a dataset|does not answer/);
    await alice.unrouteAll();
    await click(alice, 'Overview');
    member('jobs', 'rm', 'fit');
  },

  async 'several runs end in one table, which folds'(alice) {
    const submit = wd => member('submit', '--name', 'try', '--rerun', '--no-code', '--each', 'seed=1,10', '-e', 'WD=' + wd, 'busybox', 'sh', '-c',
      `echo "{'loss': np.float64($WD$0)}"; [ $WD$0 != 110 ]`, '{seed}');
    for (const wd of [1, 2]) {
      submit(wd);
      spawnSync('bash', [memberCommand, 'jobs', 'wait', 'try']); // the first run fails
    }
    await alice.evaluate(() => { location.hash = '#/job/try'; });
    await alice.getByLabel('Filter').fill('seed=1');
    await alice.locator('#members [data-name=try-2]').waitFor({ state: 'detached' });
    await see(alice, '#members', 'try-1');

    const rows = () => alice.locator('#results tbody tr').evaluateAll(all => all.map(row => [...row.cells].map(cell => cell.title).join(';')));
    const printed = (...flags) => member('jobs', '--sort', 'loss', ...flags, 'try*').toString().trim().split('\n').slice(1).map(line => line.split(/ {3,}/).filter(cell => cell !== '-'));
    await click(alice, 'Compare with other runs');
    await click(alice, 'Sort by WD');
    await click(alice, 'Sort by loss');
    assert.deepEqual(await rows(), ['try.1-1;1;1;done;11', 'try-1;1;2;done;21', 'try-2;10;2;done;210', 'try.1-2;10;1;failed;110']);
    assert.deepEqual(await rows(), printed().map(cells => cells.join(';')));

    await alice.getByLabel('seed', { exact: true }).check();
    await see(alice, '#results th', 'loss.std');
    assert.deepEqual(await rows(), ['try-1,try-2;2;done;2;115.5;133.643', 'try.1-1,try.1-2;1;1 done, 1 failed;1;11;']);
    assert.deepEqual((await rows()).map(row => row.split(';').filter(Boolean)), printed('--mean', 'seed'));
    await see(alice, '#plot .foot', 'Lowest: try-1 and 1 more (115.5)');
    await look(alice, 'compare');
    await click(alice, 'Overview');
    member('jobs', 'rm', 'try', 'try.1');
  },

  async 'the files of one member and of a dataset can be downloaded'(alice) {
    const content = (archive, name) => execFileSync('tar', ['xOf', archive, name]).toString();
    const submit = (name, ...flags) => {
      member('submit', '--name', name, '--each', 'i=0,1,2', ...flags, 'busybox', 'sh', '-c',
        'mkdir -p out; echo $0 >out/i; echo start $DDOCKER_JOB_ATTEMPT; [ $0$DDOCKER_JOB_ATTEMPT != 21 ]', '{i}');
      spawnSync('bash', [memberCommand, 'jobs', 'wait', name]); // the last member fails
    };
    submit('bare');
    submit('kept', '--output', 'keeps:out');
    for (const [job, file, inside] of [['bare', 'bare-3-workspace.tar', 'workspace/out/i'], ['kept', 'kept-3-out.tar', 'out/i']]) {
      await alice.evaluate(name => { location.hash = `#/job/${name}/${name}-3`; }, job);
      await see(alice, `[data-name=${job}-3]`, 'failed');
      const [name, archive] = await save(alice, 'Download its files');
      assert.deepEqual([name, content(archive, inside)], [file, '2\n']);
    }
    await look(alice, 'member-files');
    await alice.getByLabel('Path in kept-3').fill('nothing');
    await click(alice, 'Download its files');
    await see(alice, '#notices', '/workspace/nothing');
    await click(alice, 'Close');

    await click(alice, 'All members of kept');
    assert.match(await agree(alice, 'Remove kept-1'), /no new version of the output/);
    await alice.locator('[data-name=kept-1]').waitFor({ state: 'detached' });
    await click(alice, 'Retry kept-3');
    await see(alice, '#record', 'has lost 1 of its successful members');
    assert.equal((await save(alice, 'Download the earlier version keeps@1'))[0], 'keeps@1.tar');
    await click(alice, 'Logs of kept-3');
    await see(alice, 'pre', /start 1\s+-+ An attempt on h\d has ended with exit code 1.*\s+start 2/);

    await click(alice, 'Storage');
    await alice.getByRole('link', { name: 'keeps', exact: true }).click();
    await click(alice, 'kept-1/');
    await look(alice, 'dataset');
    assert.equal(content((await save(alice, /^Download i$/))[1], 'i'), '0\n');
    await click(alice, 'Overview');
    member('jobs', 'rm', '-f', 'bare', 'kept');
  },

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

(async () => {
  const browser = await chromium.launch({ executablePath: execSync('command -v chromium').toString().trim(), args: ['--disable-gpu'] });
  const pages = [];
  async function open(address) {
    const page = await (await browser.newContext()).newPage();
    pages.push(page);
    page.context().setDefaultTimeout(60_000);
    page.on('dialog', dialog => {
      duringQuestion?.();
      duringQuestion = null;
      return dialog.accept(dialog.defaultValue());
    });
    page.on('pageerror', error => complaints.push(error.stack));
    page.on('console', m => m.type() === 'error' && !m.text().startsWith('Failed to load resource') && complaints.push(m.text()));
    page.on('request', r => new URL(r.url()).origin === new URL(address).origin || complaints.push('loaded ' + r.url()));
    await page.addInitScript(axe.source);
    await load(page, address);
    return page;
  }
  try {
    const alice = await open(memberAddress);
    for (const [name, play] of Object.entries(plays).filter(([name]) => name.match(process.env.PLAYS ?? ''))) {
      console.log(name);
      await play(alice, open);
    }
  } catch (error) {
    complaints.push(error.stack);
    for (const [i, page] of pages.filter(page => !page.isClosed()).entries()) await page.screenshot({ path: `${dir}/failed-${i}.png`, fullPage: true });
  }
  await browser.close();
  for (const complaint of new Set(complaints)) console.error(complaint);
  process.exitCode = complaints.length ? 1 : 0;
})();
