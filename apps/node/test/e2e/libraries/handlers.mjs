/** Ordinary handlers. Each has one effect, and returns whatever its library returns, as an arrow function does. */
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { Mutex } from 'async-mutex';
import axios from 'axios';
import Bluebird from 'bluebird';
import Bottleneck from 'bottleneck';
import bunyan from 'bunyan';
import { load } from 'cheerio';
import { parse } from 'csv-parse';
import EventEmitter from 'eventemitter3';
import got from 'got';
import createKnex from 'knex';
import { Kysely, PostgresDialect } from 'kysely';
import _ from 'lodash';
import log4js from 'log4js';
import nodeFetch from 'node-fetch';
import nodemailer from 'nodemailer';
import pLimit from 'p-limit';
import PQueue from 'p-queue';
import { Pool } from 'pg';
import pino from 'pino';
import { Histogram } from 'prom-client';
import { legacy_createStore as createStore } from 'redux';
import { BehaviorSubject, defer, lastValueFrom } from 'rxjs';
import { DataTypes, Sequelize } from 'sequelize';
import superagent from 'superagent';
import winston from 'winston';
import { createActor, createMachine } from 'xstate';

/** Returns the handlers by name. Each takes a tag, and sends it to one of the destinations. */
export function createHandlers({ record, logStream, httpUrl, smtpPort, socketFolder }) {
  const work = (tag) => Promise.resolve().then(() => record(tag));
  const pause = () => Promise.resolve();
  const logger = winston.createLogger({
    transports: [new winston.transports.Stream({ stream: logStream })],
  });
  const silentLogger = winston.createLogger({ silent: true });
  const appender = { configure: () => (event) => record(event.data[0]) };
  log4js.configure({
    appenders: { main: { type: appender } },
    categories: { default: { appenders: ['main'], level: 'info' } },
  });
  const connection = { host: socketFolder, user: 'postgres', database: 'postgres' };
  const pool = new Pool(connection);
  const knex = createKnex({ client: 'pg', connection });
  const kysely = new Kysely({ dialect: new PostgresDialect({ pool }) });
  const sequelize = new Sequelize({
    ...connection,
    username: 'postgres',
    dialect: 'postgres',
    logging: false,
  });
  const Effect = sequelize.define('effect', { tag: DataTypes.TEXT }, { timestamps: false });
  const mailer = nodemailer.createTransport({ host: '127.0.0.1', port: smtpPort, ignoreTLS: true });
  const mail = (text) => mailer.sendMail({ from: 'a@example.com', to: 'b@example.com', text });
  const http = axios.create({ baseURL: httpUrl, proxy: false });
  const [limit, queue, mutex] = [pLimit(1), new PQueue({ concurrency: 1 }), new Mutex()];
  const bottleneck = new Bottleneck({ maxConcurrent: 1 });
  const histogram = new Histogram({ name: 'job_seconds', help: 'The duration of a job.' });
  const status = new BehaviorSubject('idle');

  return {
    winston: (tag) => pause().then(() => logger.info(tag)),
    'winston without a promise': (tag) => logger.info(tag),
    'winston with a child logger': (tag) => pause().then(() => logger.child({}).info(tag)),
    'winston that is silent': (tag) => work(tag).then(() => silentLogger.info('sent')),
    'winston in Promise.all': (tag) => Promise.all([pause(), logger.info(tag)]),
    pino: (tag) => pause().then(() => pino(logStream).info(tag)),
    bunyan: (tag) => bunyan.createLogger({ name: 'app', stream: logStream }).info(tag),
    log4js: (tag) => pause().then(() => log4js.getLogger().info(tag)),

    fetch: (tag) => fetch(`${httpUrl}/${tag}`),
    'fetch with an unread body': (tag) => fetch(`${httpUrl}/${tag}`).then(({ body }) => body),
    'node-fetch with an unread body': (tag) =>
      nodeFetch(`${httpUrl}/${tag}`).then(({ body }) => body),
    axios: (tag) => http.post(tag, {}),
    'axios with an unread body': (tag) =>
      http.get(tag, { responseType: 'stream' }).then(({ data }) => data),
    got: (tag) => got.post(`${httpUrl}/${tag}`),
    superagent: (tag) => superagent.post(`${httpUrl}/${tag}`).send({}),

    pg: (tag) => pool.query('INSERT INTO effects (tag) VALUES ($1)', [tag]),
    knex: (tag) => knex('effects').insert({ tag }),
    'knex in a transaction': (tag) => knex.transaction((trx) => trx('effects').insert({ tag })),
    'knex as the last value': (tag) =>
      knex('effects')
        .insert({ tag })
        .then(() => knex),
    kysely: (tag) => kysely.insertInto('effects').values({ tag }).execute(),
    sequelize: (tag) => Effect.create({ tag }),

    nodemailer: (tag) => mail(tag),
    'nodemailer and then winston': (tag) => mail(tag).then(() => logger.info('sent')),

    'p-limit': (tag) => Promise.all([tag].map((each) => limit(() => work(each)))),
    'p-queue': (tag) => queue.add(() => work(tag)),
    bottleneck: (tag) => bottleneck.schedule(() => work(tag)),
    'async-mutex': (tag) => mutex.runExclusive(() => work(tag)),
    bluebird: (tag) => Bluebird.map([tag], work),

    rxjs: (tag) => lastValueFrom(defer(() => work(tag))),
    'rxjs with a subject': (tag) => work(tag).then(() => status),
    redux: (tag) => work(tag).then(() => createStore(() => 0)),
    xstate: (tag) => createActor(createMachine({ entry: () => record(tag) })).start(),
    cheerio: (tag) => load('<p></p>')('p').each(() => record(tag)),
    lodash: (tag) => _([tag]).each(record),
    'csv-parse': (tag) =>
      pipeline(
        Readable.from([tag]),
        parse().on('data', ([cell]) => record(cell)),
      ),
    'prom-client': (tag) => work(tag).then(histogram.startTimer().bind(undefined, {})),
    eventemitter3: (tag) => work(tag).then(() => new EventEmitter().on('done', record)),
  };
}
