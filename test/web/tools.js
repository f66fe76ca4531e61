// What the plays share: the lab's commands, and the ways of a user on the page.
const assert = require('assert');
const { execFileSync } = require('child_process');
const [dir, script, memberAddress, adminAddress, memberCommand] = process.argv.slice(2);

const lab = (...args) => execFileSync(script, args, { stdio: 'pipe', timeout: 120_000 }).toString();
const ddocker = (...args) => lab('exec', '1', process.env.DDOCKER_BIN, ...args);
const member = (...args) => execFileSync('bash', [memberCommand, ...args], { stdio: 'pipe', timeout: 120_000 });
const configure = settings => execFileSync(script, ['exec', '1', process.env.DDOCKER_BIN, 'config', 'apply', '--yes', '-'], { input: JSON.stringify(settings), stdio: 'pipe', timeout: 120_000 });
const see = (page, selector, hasText) => page.locator(selector, { hasText }).first().waitFor();
const click = (page, name) => page.getByRole('button', { name }).or(page.getByRole('link', { name })).click();
const newsOf = page => page.getByRole('log', { name: 'Notices' });
const unfold = page => newsOf(page).getByRole('button', { name: /^\d+ (more )?notices?/, expanded: false }).click();
const go = (page, address) => page.evaluate(hash => { location.hash = hash; }, address);
const complaints = [];
const sleeper = ['busybox', 'sh', '-c', 'trap exit TERM; sleep 999 & wait'];
let next = {}; // what happens to the next question; it gets its OK unless it is declined

function answer(dialog) {
  const { meanwhile, isDeclined } = next;
  next = {};
  meanwhile?.();
  return isDeclined ? dialog.dismiss() : dialog.accept(dialog.defaultValue());
}

async function provoke(page, button, treatment) {
  next = treatment;
  const [question] = await Promise.all([page.waitForEvent('dialog'), click(page, button)]);
  return question.message();
}

// agree presses a button, calls meanwhile while its question is open, and returns the question.
const agree = (page, button, meanwhile) => provoke(page, button, { meanwhile });
const decline = (page, button) => provoke(page, button, { isDeclined: true });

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

module.exports = {
  adminAddress, agree, answer, click, complaints, configure, ddocker, decline, dir, go, lab, load, look, member, memberAddress, memberCommand, newsOf, save, see, sleeper, unfold,
};
