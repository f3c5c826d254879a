import { timingSafeEqual } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import type { ProblemCode } from '@rrmq/contract';
import { type Access, SECRET_LENGTH_MIN } from '@rrmq/contract/internal';
import type { QueueView } from '@rrmq/queue';
import type { Group } from '@rrmq/raft';
import { quote } from '../replies/error-text.ts';
import { ErrorReply } from '../replies/reply.ts';
import {
  REMOTE_HEADER,
  REQUIRE_TOKENS_HEADER,
  carriesTokenRequirement,
} from '../wire/hop-headers.ts';
import { LocalClients, isLocalRequest } from './local-client.ts';
import { TokenUses } from './token-uses.ts';
import {
  ANONYMOUS,
  type AccessKey,
  type Grant,
  LOCAL_OPERATOR,
  OPERATOR,
  digestOf,
  grantOf,
  readToken,
  secretAccessKeyOf,
} from './tokens.ts';
import type { WebPages } from './web-pages.ts';

/** Builds an authorization error. The `detail` must never include any part of a token. */
function accessError(code: ProblemCode, detail: string): ErrorReply {
  const head = code === 'unauthorized' ? ['WWW-Authenticate', 'Bearer realm="rrmq"'] : [];
  return new ErrorReply(code, detail, head, 'access');
}

const REMEDY =
  'Send a token in the header "Authorization: Bearer <token>". An administrator can create one with "rrmq token create".';
const MISSING = accessError('unauthorized', `This request requires a token. ${REMEDY}`);
const MISSING_REMOTE = accessError(
  'unauthorized',
  `This request requires a token, because it comes through a proxy, or from another machine than that of this node or its leader. ${REMEDY}`,
);
const MISSING_ADMIN = accessError(
  'unauthorized',
  'This request requires the admin token or a client token with the "admin" scope. Send the token in the header "Authorization: Bearer <token>".',
);
/**
 * The error for an unrecognized token. The token may just be so new that it has not been replicated to this node yet.
 * See `AccessGuard.authorizeConfirmed`.
 */
export const UNKNOWN_TOKEN = accessError(
  'unauthorized',
  'The token is not recognized. Check that it is complete and has not been deleted.',
);
const EXPIRED = accessError(
  'unauthorized',
  'The token has expired. Ask an administrator for a new one.',
);
const REMOTE = accessError(
  'admin-token-required',
  "This node has no admin token, so admin requests without a token must come from the leader's machine. Send the request from that machine, or start the nodes with --admin-token-file.",
);
const INDIRECT = accessError(
  'admin-token-required',
  'This node has no admin token, so it rejects admin requests that come through a proxy or from a web page other than the RRMQ dashboard. Connect directly from the same machine, or start the nodes with --admin-token-file.',
);
const HIDDEN = accessError(
  'admin-token-required',
  'This node has no admin token. The client runs as another user, so the node cannot verify that the client is not a proxy. Run the client as the same user as the node, or start the nodes with --admin-token-file.',
);
/**
 * A provisional error, which means that the client process has not been identified yet. See
 * `AccessGuard.identifyClient`.
 */
export const UNIDENTIFIED = accessError(INDIRECT.code, INDIRECT.detail);
const FOREIGN_PAGE = accessError(
  'page-not-allowed',
  'Requests from web pages on other sites are blocked. Send a token, or start the nodes with --allow-origin set to the origin of the page.',
);
export const REMOTE_PEER = accessError(
  'forbidden',
  'This node has no cluster secret, so it accepts only peers on its own machine. Start all nodes with the same --cluster-secret-file.',
);
const UNCONFIRMED = accessError(
  'no-leader',
  'This node does not recognize the token and has no leader to verify the token with. Retry once a leader is available.',
);

/** Returns the error for a token that lacks the required scope. */
export function forbidden(access: Access, topic?: string): ErrorReply {
  if (access === 'admin')
    return accessError(
      'forbidden',
      'The token lacks the "admin" scope. Use the admin token or a client token with that scope.',
    );
  const name = quote(topic ?? '');
  const scope = (kind: Access): string => quote(`${kind}:${topic ?? '*'}`);
  const scopes = access === 'read' ? `${scope('read')} or ${scope('receive')}` : scope(access);
  return accessError(
    'forbidden',
    access === 'any-token'
      ? `The token has no scope for topic ${name}. Use a token that has access to this topic.`
      : `The token lacks the "${access}" scope for topic ${name}. Use a token that has the scope ${scopes}.`,
  );
}

/** Maximum number of cached `Authorization` headers. Each token needs only one or a few entries. */
const CACHE_ENTRIES_MAX = 10_000;
/** Longer headers are not cached. Real tokens are much shorter. */
const CACHED_HEADER_LENGTH_MAX = 512;

const BEARER = /^Bearer +(\S+) *$/i;

interface AccessGuardOptions {
  readonly queue: Pick<QueueView, 'tokens' | 'time' | 'aheadMs'>;
  readonly group: Pick<Group<unknown>, 'read'>;
  /** The initial admin token, which must not be empty. */
  readonly adminToken?: string | undefined;
  /** The secret from which access keys are derived. Without it, tokens have no access keys, and peers must be local. */
  readonly clusterSecret?: string | undefined;
  /** Whether every client needs a token. See `HttpServerOptions`. */
  readonly requireTokens?: boolean | undefined;
  readonly pages: Pick<WebPages, 'isForeign' | 'isLocalDashboard'>;
}

export type Verdict = Grant | ErrorReply;

export interface AccessRequest {
  readonly request: IncomingMessage;
  readonly access: Access;
  /** The topic that the request refers to, if it is known at this point. */
  readonly topic?: string | undefined;
  /** The access that the request ultimately needs, if `access` is only a preliminary check. */
  readonly fullAccess?: Access;
}

/**
 * Authorizes requests against this node's copy of the client tokens. A client token is validated even if none is required, so
 * that a misconfigured client is noticed before tokens become mandatory. Secrets are compared by hash, in constant
 * time.
 */
export class AccessGuard {
  readonly uses: TokenUses;
  readonly #options: AccessGuardOptions;
  #adminDigest: Buffer | undefined;
  /** Cached permissions, keyed by the raw `Authorization` header. Most clients send the same header with every request. */
  readonly #cache = new Map<string, Grant>();
  #clusterSecret: string | undefined;
  /** Cached access keys, with at most one entry for each token. */
  readonly #accessKeys = new Map<string, AccessKey>();
  readonly #signers = new WeakMap<IncomingMessage, AccessKey>();
  #version: object | undefined;
  readonly #localClients = new LocalClients();

  constructor(options: AccessGuardOptions) {
    this.#options = options;
    this.uses = new TokenUses(options.queue);
    this.renew(options);
  }

  /** Replaces the secrets. An old admin token, and access keys from an old cluster secret, stop working immediately. */
  renew({
    adminToken,
    clusterSecret,
  }: Pick<AccessGuardOptions, 'adminToken' | 'clusterSecret'>): void {
    if (adminToken === '') throw new RangeError('The admin token must not be empty.');
    this.#adminDigest = adminToken === undefined ? undefined : digestOf(adminToken);
    this.#clusterSecret = clusterSecret;
    this.#cache.clear();
    this.#accessKeys.clear();
  }

  /** Returns the secret access key for a token's hash, or `undefined` if this node has no cluster secret. */
  secretAccessKey(digest: Buffer): string | undefined {
    return this.#clusterSecret === undefined
      ? undefined
      : secretAccessKeyOf(digest, this.#clusterSecret);
  }

  /** Returns a token's access key, even if the token has expired. The object is reused until any token changes. */
  accessKey(id: string): AccessKey | undefined {
    this.#dropStaleEntries();
    const known = this.#accessKeys.get(id);
    if (known !== undefined) return known;
    const token = this.#options.queue.tokens.find(id);
    const secret = token && this.secretAccessKey(token.digest);
    if (token === undefined || secret === undefined) return undefined;
    const key = { id: token.id, secret, grant: grantOf(token) };
    this.#accessKeys.set(token.id, key);
    return key;
  }

  /** Records that a request's signature has been verified, so that `authorize` applies the key's token to the request. */
  rememberSigner(request: IncomingMessage, key: AccessKey): void {
    this.#signers.set(request, key);
  }

  /** Returns the client's permissions, or an error. If the result is `UNIDENTIFIED`, call `identifyClient` and try again. */
  authorize({ request, access, topic, fullAccess = access }: AccessRequest): Verdict {
    if (access === 'open') return ANONYMOUS;
    const { authorization } = request.headers;
    const bearer = authorization === undefined ? undefined : this.#find(authorization);
    const found = bearer ?? this.#findSigner(request);
    if (found === undefined) return this.#authorizeAnonymous(request, access, fullAccess);
    if (found === UNKNOWN_TOKEN && this.#isUnusedAdminToken(authorization)) {
      const verdict = this.#authorizeAnonymous(request, access, fullAccess);
      if (!(verdict instanceof ErrorReply) || verdict.code === 'admin-token-required')
        return verdict;
    }
    if (found instanceof ErrorReply || found.may(access, topic)) return found;
    return forbidden(access, topic);
  }

  /** Authorizes the request after a linearizable read, so that a newly created token is recognized. */
  authorizeConfirmed(accessRequest: AccessRequest, done: (verdict: Verdict) => void): void {
    this.#options.group.read(({ kind }) => {
      done(kind === 'ready' ? this.authorize(accessRequest) : UNCONFIRMED);
    });
  }

  /** Authorizes a request that any valid token may make. An unknown token is checked again after a linearizable read. */
  async authorizeAnyToken(request: IncomingMessage): Promise<Verdict> {
    const accessRequest = { request, access: 'any-token' } as const;
    const verdict = this.authorize(accessRequest);
    if (verdict !== UNKNOWN_TOKEN) return verdict;
    return new Promise((resolve) => this.authorizeConfirmed(accessRequest, resolve));
  }

  async identifyClient(request: IncomingMessage): Promise<void> {
    await this.#localClients.inspect(request);
  }

  get hasAdminToken(): boolean {
    return this.#adminDigest !== undefined;
  }

  get hasClusterSecret(): boolean {
    return this.#clusterSecret !== undefined;
  }

  /** Whether every client of this node needs a token, even a local one. */
  get requiresTokens(): boolean {
    const { requireTokens, queue } = this.#options;
    return requireTokens ?? (this.hasAdminToken || queue.tokens.required);
  }

  /** Returns whether a request needs a token, which a node that forwarded it can also demand. */
  needsToken(request: IncomingMessage): boolean {
    if (this.requiresTokens || carriesTokenRequirement(request)) return true;
    return this.#options.requireTokens !== false && !isLocalRequest(request);
  }

  /** Returns the headers that keep a client from gaining access when this node calls another node for it. */
  restrictionsFor(request: IncomingMessage): string[] {
    return [
      ...(this.needsToken(request) ? [REQUIRE_TOKENS_HEADER, 'yes'] : []),
      ...(isLocalRequest(request) ? [] : [REMOTE_HEADER, 'yes']),
    ];
  }

  /** Returns whether a request may come from a peer. Without a cluster secret, only its origin identifies a peer. */
  admitsPeer(request: IncomingMessage): boolean {
    return this.hasClusterSecret || isLocalRequest(request);
  }

  /** Returns whether this client may make admin requests. */
  async isOperator(request: IncomingMessage): Promise<boolean> {
    const accessRequest = { request, access: 'admin' } as const;
    if (this.authorize(accessRequest) === UNIDENTIFIED) await this.identifyClient(request);
    return !(this.authorize(accessRequest) instanceof ErrorReply);
  }

  /**
   * Returns whether a client has sent an admin token to a node that has none. The CLI sends the admin
   * token from its shell to every node, including a development node.
   */
  #isUnusedAdminToken(authorization = ''): boolean {
    const text = BEARER.exec(authorization)?.[1] ?? '';
    return !this.hasAdminToken && text.length >= SECRET_LENGTH_MIN && !text.startsWith('rrmq_');
  }

  #authorizeAnonymous(request: IncomingMessage, access: Access, fullAccess: Access): Verdict {
    if (access !== 'admin') {
      if (this.needsToken(request))
        return this.requiresTokens || isLocalRequest(request) ? MISSING : MISSING_REMOTE;
      return this.#options.pages.isForeign(request.headers, fullAccess) ? FOREIGN_PAGE : ANONYMOUS;
    }
    if (this.hasAdminToken || this.requiresTokens || carriesTokenRequirement(request))
      return MISSING_ADMIN;
    const origin = this.#localClients.originOf(
      request,
      this.#options.pages.isLocalDashboard(request.headers),
    );
    if (origin === undefined) return UNIDENTIFIED;
    if (origin === 'local') return LOCAL_OPERATOR;
    if (origin === 'hidden') return HIDDEN;
    return origin === 'remote' ? REMOTE : INDIRECT;
  }

  /**
   * Looks up the token in an `Authorization` header. Returns `undefined` if the header does not contain a bearer token.
   */
  #find(authorization: string): Verdict | undefined {
    this.#dropStaleEntries();
    const known = this.#cache.get(authorization);
    if (known !== undefined) return this.#unlessExpired(known);
    const text = BEARER.exec(authorization)?.[1];
    if (text === undefined) return undefined;
    const grant = this.#grantFor(text);
    if (grant === undefined) return UNKNOWN_TOKEN;
    if (authorization.length <= CACHED_HEADER_LENGTH_MAX) this.#remember(authorization, grant);
    return this.#unlessExpired(grant);
  }

  #findSigner(request: IncomingMessage): Verdict | undefined {
    const signer = this.#signers.get(request);
    if (signer === undefined) return undefined;
    const current = this.accessKey(signer.id);
    return current?.secret === signer.secret ? this.#unlessExpired(current.grant) : UNKNOWN_TOKEN;
  }

  #unlessExpired(grant: Grant): Verdict {
    const { time, aheadMs } = this.#options.queue;
    if (grant.tokenId !== undefined && grant.expiresAt < Infinity) this.uses.note(grant.tokenId);
    return grant.expiresAt <= time - aheadMs ? EXPIRED : grant;
  }

  #dropStaleEntries(): void {
    const { version } = this.#options.queue.tokens;
    if (version === this.#version) return;
    this.#cache.clear();
    this.#accessKeys.clear();
    this.#version = version;
  }

  #grantFor(text: string): Grant | undefined {
    // Hashing gives both values the same length, which `timingSafeEqual` requires.
    if (this.#adminDigest !== undefined && timingSafeEqual(digestOf(text), this.#adminDigest)) {
      return OPERATOR;
    }
    const given = readToken(text);
    const token = given && this.#options.queue.tokens.find(given.id);
    if (given === undefined || token === undefined) return undefined;
    return timingSafeEqual(given.digest, token.digest) ? grantOf(token) : undefined;
  }

  #remember(authorization: string, grant: Grant): void {
    if (this.#cache.size >= CACHE_ENTRIES_MAX) this.#cache.clear();
    this.#cache.set(authorization, grant);
  }
}

interface OpenCallsOptions {
  readonly guard: Pick<AccessGuard, 'authorize'>;
  readonly queue: Pick<QueueView, 'tokens' | 'time' | 'aheadMs'>;
  readonly group: Pick<Group<unknown>, 'watchProgress'>;
}

interface OpenCall {
  readonly request: IncomingMessage;
  readonly end: (reason: ErrorReply) => void;
}

/**
 * Ends long polls and streams when their token is deleted or expires. When the cluster starts requiring tokens, long
 * polls and streams are also ended if they were opened without a token.
 */
export class OpenCalls {
  readonly #options: OpenCallsOptions;
  readonly #calls = new Set<OpenCall>();
  readonly #stopWatching: () => void;
  #version: object;
  /**
   * Wall-clock time of the next check. This time is never later than the earliest token expiry among the open requests.
   */
  #nextCheckAt = Infinity;

  constructor(options: OpenCallsOptions) {
    this.#options = options;
    this.#version = options.queue.tokens.version;
    this.#stopWatching = options.group.watchProgress(() => this.#onProgress());
  }

  /**
   * Tracks a request and calls `end` once if the request loses access. Returns a function that stops tracking the
   * request.
   */
  add(request: IncomingMessage, end: (reason: ErrorReply) => void): () => void {
    const call = { request, end };
    this.#calls.add(call);
    this.#check(call);
    return () => void this.#calls.delete(call);
  }

  /** Checks every open request again. Call this when the set of valid tokens may have changed. */
  recheckAll(): void {
    this.#nextCheckAt = Infinity;
    for (const call of this.#calls) this.#check(call);
  }

  stop(): void {
    this.#stopWatching();
  }

  /**
   * Checks the open requests if the tokens have changed or a token has expired. This runs after each batch of log
   * entries is applied, and usually costs only two comparisons.
   */
  #onProgress(): void {
    const { tokens, time: logMs, aheadMs } = this.#options.queue;
    const time = logMs - aheadMs;
    if (tokens.version === this.#version && time < this.#nextCheckAt) return;
    this.#version = tokens.version;
    this.recheckAll();
  }

  /** Checks only that the token is still valid, because a token's scopes never change. */
  #check(call: OpenCall): void {
    const verdict = this.#options.guard.authorize({ request: call.request, access: 'any-token' });
    if (verdict instanceof ErrorReply) {
      if (this.#calls.delete(call)) call.end(verdict);
    } else this.#nextCheckAt = Math.min(this.#nextCheckAt, verdict.expiresAt);
  }
}
