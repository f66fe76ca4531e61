// The results, records and files of jobs.
const assert = require('assert');
const { execFileSync, spawnSync } = require('child_process');
const { readFileSync } = require('fs');
const { agree, click, go, load, look, member, memberCommand, save, see } = require('../tools.js');

const column = (page, n) => page.locator(`#results tbody td:nth-child(${n})`).allInnerTexts();

module.exports = {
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
    await go(alice, '#/job/try');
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
      await go(alice, `#/job/${job}/${job}-3`);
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
};
