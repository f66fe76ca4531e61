// An answer acts only on what its question has shown.
const assert = require('assert');
const { agree, click, ddocker, look, member, see, sleeper } = require('../tools.js');

module.exports = {
  async 'an answer spares a newer run of the job'(alice) {
    const submit = (...words) => member('submit', '--name', 'rr', '--no-code', '-l', 'ddocker.node=h2', ...words);
    const members = () => member('ps', '-aq', '--filter', 'name=^rr').toString().trim().split('\n').length;
    submit('--each', 'i=1,2', 'busybox', 'echo', '{i}');
    member('jobs', 'wait', 'rr');
    await see(alice, '[data-job=rr]', '2 done');
    assert.match(await agree(alice, 'Remove job rr', () => submit('--rerun', '--each', 'i=1,2,3', ...sleeper, '{i}')), /2 job members/);
    await see(alice, '#notices', 'another run has taken its name');
    assert.equal(members(), 5);

    await see(alice, '[data-job=rr]', '3 running');
    await agree(alice, /^Stop job rr$/, () => {
      member('jobs', 'stop', 'rr');
      submit('--rerun', '--each', 'i=1,2', ...sleeper, '{i}');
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
};
