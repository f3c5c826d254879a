/**
 * Small programs that call the SDK in unusual ways. Each gets a client and a new topic, and throws unless it has had its
 * effect. `run-calls.mjs` runs them with the SDK of one release.
 */
import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { mock } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { asValue, createContainer } from 'awilix';
import Bluebird from 'bluebird';
import { expect } from 'expect';
import { fn, spyOn } from 'jest-mock';
import pMap from 'p-map';
import { from, lastValueFrom, mergeMap } from 'rxjs';
import sinon from 'sinon';

const IDS = ['user-1', 'user-2'];
const WELCOME = { attributes: { name: 'welcome' } };

async function readBodies(topic) {
  const bodies = [];
  for await (const { body } of topic.peek()) bodies.push(body);
  return bodies;
}

/** Returns a program that must leave exactly these bodies in its topic. */
const publishes =
  (call, bodies = ['user-1']) =>
  async (context) => {
    await call(context.topic, context);
    assert.deepEqual(new Set(await readBodies(context.topic)), new Set(bodies));
  };

/** Returns a program that must complete a job named "welcome". `create` gets the function that does the job's work. */
const completes =
  (create, ...rest) =>
  async ({ client, topic, other }) => {
    const work = fn();
    const consumer = topic.consume(await create(() => void work(), other), ...rest);
    try {
      assert.ok(!(Symbol.asyncIterator in consumer), 'The handlers were taken for options.');
      await topic.publish({}, WELCOME);
      const isBusy = ({ stats }) => stats.acked + stats.dead === 0;
      while (isBusy(await client.topics.get(topic.name))) await sleep(20);
    } finally {
      await consumer.stop();
    }
    const { stats } = await client.topics.get(topic.name);
    assert.deepEqual([stats.acked, work.mock.calls.length], [1, 1]);
  };

/** Returns a program whose handler makes a call on its job. */
const handles = (call) => completes((work, other) => async (job) => work(await call(job, other)));

/** Returns a program that must receive a job in a loop. */
const loops =
  (...args) =>
  async ({ topic }) => {
    await topic.publish('user-1');
    const consumer = topic.consume(...args);
    try {
      for await (const job of consumer) return await job.ack();
      throw new Error('The loop received no job.');
    } finally {
      await consumer.stop();
    }
  };

const withJob =
  (call) =>
  async ({ topic }) => {
    const { id } = await topic.publish('user-1');
    await call((await topic.receive())[0], topic, id);
  };

const publishing = {
  'a name and a harmless option': publishes((topic) =>
    topic.publish('user-1', { name: 'welcome', tags: ['trial'] }),
  ),
  'more unknown options than known ones': publishes((topic) =>
    topic.publish('user-1', { key: 'k', tenant: 'a', source: 'b' }),
  ),
  'a known option that is undefined': publishes((topic) =>
    topic.publish('user-1', { key: undefined, tenant: 'a' }),
  ),
  'a harmless option of BullMQ': publishes((topic) =>
    topic.publish('user-1', { removeOnComplete: true }),
  ),
  'serialized data and an unknown option': publishes(
    (topic) => topic.publish('{}', { tenant: 'a' }),
    ['{}'],
  ),
  'a delay that is 0': publishes((topic, { delayMs = 0 }) =>
    topic.publish('user-1', delayMs && { delayMs }),
  ),
  'a key that is empty': publishes((topic, { key = '' }) => topic.publish(1, key && { key }), [1]),
  'a third argument': publishes((topic) => topic.publish('user-1', { key: 'k' }, 'trace-1')),
  'p-map over publish': publishes((topic) => pMap(IDS, topic.publish.bind(topic)), IDS),
  'RxJS over publish': publishes(
    (topic) => lastValueFrom(from(IDS).pipe(mergeMap(topic.publish.bind(topic)))),
    IDS,
  ),
  'Bluebird over publish': publishes((topic) => Bluebird.map(IDS, topic.publish.bind(topic)), IDS),
  'map over a destructured publish': publishes(({ publish }) => Promise.all(IDS.map(publish)), IDS),
  'a message without a body': publishes((topic) => topic.publishMany([{ key: 'k' }]), [null]),
  'a follow-up message with a delay that is 0': handles((job, other) =>
    job.publish(other, 'user-1', 0),
  ),
  'a null follow-up message for an object with a name': handles((job, { name }) =>
    job.publish({ name }, null),
  ),
  'a child with a name and a harmless option': handles(async (job, other) => {
    const consumer = other.consume(() => undefined);
    await job.call('child', other, 'user-1', { name: 'welcome', tags: ['trial'] });
    await consumer.stop();
  }),
  'emit with metadata': handles((job) => job.emit('text', { level: 'info' })),
};

const administering = {
  'p-map over waitFor': withJob(async (job, topic, id) => {
    await job.ack();
    await pMap([id, id], topic.waitFor.bind(topic));
  }),
  'nack with a delay that is 0': withJob((job) => job.nack(0)),
  'release with a number': withJob((job) => job.release(1)),
  'receive with a number': async ({ topic }) => {
    await topic.publish(1);
    assert.equal((await topic.receive(1)).length, 1);
  },
  'peek with an empty state': ({ topic }) => topic.peek('').next(),
  'ensure with an option of BullMQ': ({ client, topic }) =>
    client.topics.ensure(topic.name, { attempts: 3 }),
  'update with changes that are undefined': ({ client, topic }) =>
    client.topics.update(topic.name, undefined),
  'a flow step whose name is a number': async ({ client, topic }) => {
    const { id } = await client.flows.publish([{ name: '1', topic: topic.name, body: 1 }]);
    await client.flows.step(id, 1);
  },
  'a signal whose name has toJSON': withJob((_, topic, id) =>
    topic.signal(id, { toJSON: () => 'order-1' }),
  ),
};

class Emails extends EventEmitter {
  subject = 'Welcome';
  #send;

  constructor(send) {
    super();
    this.#send = send;
  }

  get connection() {
    throw new Error(`The getter of ${this.subject} was called.`);
  }

  welcome() {
    this.#send();
  }
}

class LoopOptions {
  get prefetch() {
    return 1;
  }

  describe() {
    return `prefetch ${this.prefetch}`;
  }
}

const consuming = {
  'an async handler for Lambda': completes(
    (work) => async (event, context, callback) => work(event, context, callback),
  ),
  'a synchronous handler with an optional callback': completes((work) => (job, done) => {
    work(job);
    done?.();
  }),
  'a handler that does its work before it calls back': completes((work) => (job, done) => {
    if (done === undefined) throw new Error('The handler got no callback.');
    setTimeout(() => done(null, work(job)), 50);
  }),
  'a handler with optional dependencies': completes(
    (work) => (job, deps) => (deps ?? { work }).work(job),
  ),
  'a frozen handler': completes((work) =>
    Object.freeze(function handle() {
      work();
    }),
  ),
  'a handler and a concurrency that is 0': completes((work) => work, 0),
  'handlers with a helper that takes a callback': completes((work) => ({
    welcome() {
      return this.timed('welcome', work);
    },
    timed: (label, callback) => callback(label),
  })),
  'handlers with a helper that takes a pair': completes((work) => ({
    welcome: work,
    first: ([first]) => first,
  })),
  'an Awilix cradle': completes(
    (work) => createContainer().register({ welcome: asValue(work) }).cradle,
  ),
  'an Awilix cradle with a service': completes(
    (work) => createContainer().register({ welcome: asValue(work), db: asValue({}) }).cradle,
  ),
  'an instance with fields and a getter': completes((work) => new Emails(work)),
  'an instance with inherited methods': completes((work) => new (class extends Emails {})(work)),
  'an instance with arrow functions and a method named onError': completes(
    (work) =>
      new (class {
        welcome = work;
        onError() {}
      })(),
  ),
  'a class with static methods': completes(
    (work) =>
      class {
        static send = work;
        static welcome() {
          this.send();
        }
        subject = 'Welcome';
      },
  ),
  'a module with a constant': completes(async (work) => {
    const source = 'export const config = {}; export const welcome = () => config.work();';
    const module = await import(`data:text/javascript,${source}`);
    module.config.work = work;
    return module;
  }),
  'a Map of handlers': completes((work) => new Map([['welcome', work]])),
  'a loop whose options are an instance': loops(new LoopOptions()),
  'a loop with a prefetch that is 0': loops(0),
  'a loop with a second argument': loops({ prefetch: 1 }, {}),
};

/** For each library, how to spy on `publish`, count the calls through a handle, and remove the spy. */
const SPIES = {
  Jest: {
    spy: (owner) => spyOn(owner, 'publish'),
    check: (method) => expect(method).toHaveBeenCalledTimes(1),
    restore: (spy) => spy.mockRestore(),
  },
  Sinon: {
    spy: (owner) => sinon.spy(owner, 'publish'),
    check: (method) => sinon.assert.calledOnce(method),
    restore: (spy) => spy.restore(),
  },
  'node:test': {
    spy: (owner) => mock.method(owner, 'publish'),
    check: (method) => assert.equal(method.mock.callCount(), 1),
    restore: (spy) => spy.mock.restore(),
  },
};

const SPIED = {
  'the instance': (topic) => [topic, () => topic],
  'the prototype of a handle that exists': (topic) => [Object.getPrototypeOf(topic), () => topic],
  'the prototype of a later handle': (topic, client) => [
    topic.constructor.prototype,
    () => client.topic(topic.name),
  ],
};

const CALLERS = {
  '': (handle) => handle.publish('user-1'),
  ', with a destructured method': ({ publish }) => publish('user-1'),
};

const spying = Object.entries(SPIES).flatMap(([library, { spy, check, restore }]) =>
  Object.entries(SPIED).flatMap(([place, select]) =>
    Object.entries(CALLERS).map(([manner, call]) => [
      `a spy of ${library} on ${place}${manner}`,
      publishes(async (topic, { client }) => {
        const [owner, getHandle] = select(topic, client);
        const created = spy(owner);
        const handle = getHandle();
        try {
          await call(handle);
          check(handle.publish);
        } finally {
          restore(created);
        }
        await call(handle);
      }),
    ]),
  ),
);

/** Returns a program that wraps `publish` on the prototype, around the method that `save` returns. */
const wraps =
  (save) =>
  async ({ topic, other }) => {
    const prototype = Object.getPrototypeOf(topic);
    const [before, saved] = [prototype.publish, save(topic)];
    prototype.publish = function publish(body) {
      return saved.call(this, `wrapped ${body}`);
    };
    try {
      await Promise.all([topic.publish(1), other.publish(2)]);
    } finally {
      prototype.publish = before;
    }
    assert.deepEqual(await Promise.all([topic, other].map(readBodies)), [
      ['wrapped 1'],
      ['wrapped 2'],
    ]);
  };

const handling = {
  'a wrapper around the method of the prototype': wraps(
    (topic) => Object.getPrototypeOf(topic).publish,
  ),
  'a wrapper around the method of one handle': wraps((topic) => topic.publish),
  'a spy that is added after destructuring': publishes(async (topic) => {
    const { publish } = topic;
    const spy = spyOn(Object.getPrototypeOf(topic), 'publish');
    try {
      await publish('user-1');
      expect(spy).toHaveBeenCalledTimes(1);
    } finally {
      spy.mockRestore();
    }
  }),
  'a spy on the prototype of a job': withJob(async (job) => {
    const spy = sinon.spy(Object.getPrototypeOf(job), 'ack');
    await job.ack().finally(() => spy.restore());
    sinon.assert.calledOn(spy, job);
  }),
  'a stub of a whole handle': ({ topic }) => {
    const stub = sinon.createStubInstance(topic.constructor);
    stub.publish(1);
    sinon.assert.calledOnce(stub.publish);
  },
  'stubs of all methods of a client, a topic, a consumer and a job': async ({
    client,
    topic,
    other,
  }) => {
    await topic.publish('user-1');
    const [job] = await topic.receive();
    const consumer = other.consume(() => undefined);
    const owners = { close: client, list: client.topics, publish: topic, stop: consumer, ack: job };
    try {
      for (const [method, owner] of Object.entries(owners)) {
        sinon.stub(owner)[method].returns('stubbed');
        assert.equal(owner[method](), 'stubbed');
      }
    } finally {
      sinon.restore();
      await consumer.stop();
    }
    const { publish } = topic;
    await Promise.all([job.ack(), publish('user-2')]);
    assert.deepEqual(await readBodies(topic), ['user-2']);
  },
  'a comparison of two handles': ({ client, topic }) => {
    const [spy, same] = [fn(), client.topic(topic.name)];
    spy(topic);
    expect(spy).toHaveBeenCalledWith(same);
    expect(topic).toStrictEqual(same);
    sinon.assert.match(topic, sinon.match(same));
    assert.deepEqual(topic, same);
  },
  'a clone of a handle': ({ topic }) => assert.equal(structuredClone(topic).name, topic.name),
  'a proxy around a handle': publishes((topic) => new Proxy(topic, {}).publish('user-1')),
  'a method that is removed as a listener': ({ topic }) => {
    const emitter = new EventEmitter().on('user', topic.publish).off('user', topic.publish);
    assert.equal(emitter.listenerCount('user'), 0);
  },
  'destructured methods of a client, a consumer and a job': async ({ client, topic: { name } }) => {
    const { topic, topics } = client;
    const [{ get }, { publish, receive, consume }] = [topics, topic(name)];
    await publish(1);
    const [{ ack }] = await receive();
    await ack();
    const { stop } = consume(() => undefined);
    await stop();
    assert.equal((await get(name)).stats.acked, 1);
  },
};

/** These programs are meant to fail now. `upgrade.test.ts` names the releases on which each of them worked. */
const corrected = {
  'a text and an object with no known option': publishes((topic) =>
    topic.publish('user-1', { tenant: 'a' }),
  ),
  'a name and a text': publishes((topic) => topic.publish('user-1', 'ada@example.com')),
  'a name and a list': publishes((topic) => topic.publish('user-1', ['ada@example.com'])),
  'a name, data and options': publishes((topic) =>
    topic.publish('user-1', { name: 'Ada', plan: 'pro' }, { attempts: 3 }),
  ),
  'a loop whose options are an instance with a method and no option': loops(
    new (class {
      validate() {}
    })(),
  ),
  'a handler that relies on getting no callback': completes((work) => (job, done) => {
    assert.equal(done, undefined);
    work(job);
  }),
  'a spread handle': publishes((topic) => ({ ...topic }).publish('user-1')),
};

export const programs = {
  ...publishing,
  ...administering,
  ...consuming,
  ...Object.fromEntries(spying),
  ...handling,
  ...corrected,
};
