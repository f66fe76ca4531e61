// play.js DIR LAB.SH MEMBER'S-ADDRESS ADMINISTRATOR'S-ADDRESS MEMBER'S-DDOCKER: goes through every page in the lab of web_test.go.
// The variable PLAYS, a regular expression, chooses plays by name. Most plays need those before them.
const { execSync } = require('child_process');
const axe = require('axe-core');
const { chromium } = require('playwright-core');
const { answer, complaints, dir, load, memberAddress } = require('./tools.js');

const subjects = ['containers', 'habits', 'questions', 'jobs', 'notices', 'moves', 'storage', 'results', 'troubles', 'cluster'];
const plays = Object.assign({}, ...subjects.map(subject => require(`./plays/${subject}.js`)));

(async () => {
  const browser = await chromium.launch({ executablePath: execSync('command -v chromium').toString().trim(), args: ['--disable-gpu'] });
  const pages = [];
  async function open(address) {
    const page = await (await browser.newContext()).newPage();
    pages.push(page);
    page.context().setDefaultTimeout(60_000);
    page.on('dialog', answer);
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
