// The wire format of the handshake that starts every stream.
import { assert } from '../core/assert.ts';
import { LENGTH_BYTES } from './frame-reader.ts';
import { type Greeting, LAYOUT_VERSION, decodeGreeting, encodeGreeting } from './greeting.ts';
import type { EncodedFrame } from './rpc-codec.ts';
import { type Standing, parseStanding } from './standing.ts';

/**
 * The handshake frames. The dialer is the node that opens the connection, and the acceptor is the node that accepts it.
 * Integers are little-endian, and offsets start after `length`.
 *
 *   dialer            acceptor
 *     | hello    ───────▶ |   dialer's identity, intended peer, nonce
 *     | ◀─────── challenge |   acceptor's identity, nonce and proof
 *     | proof    ───────▶ |   dialer's proof
 *     | ◀──────── welcome |   `refuse` can replace the challenge or the welcome
 *
 *   hello      | length u32 | greeting (see `greeting.ts`) |
 *   challenge  | length u32 | greeting | bytes u16 | proof |
 *   proof      | length u32 | v1 u8 | type u8 | bytes u16 | proof |
 *   welcome    | length u32 | v1 u8 | type u8 | held version u16, or 0 | founding ID ASCII |
 *   standing   | length u32 | v1 u8 | type u8 | JSON |
 *   refuse     | length u32 | v1 u8 | type u8 | code u16 | text UTF-8 |
 *
 * The last two fields of a welcome are optional. A hello that is addressed to node 0 starts an inquiry
 * (`inquiries.ts`). The dialer then sends a standing after its proof, and the acceptor responds with its own standing
 * instead of a welcome.
 *
 * The `hello` and `refuse` layouts never change, so that any two versions can report why they are incompatible.
 *
 * A proof shows that a node knows the cluster secret. The proof is computed over both greetings, including their
 * nonces, and over the prover's role. As a result, a proof cannot be replayed or sent back to the node that created it.
 * The acceptor sends its proof first. A dialer without the secret can obtain that proof, but cannot reuse it. If there
 * is no secret, proofs are empty.
 *
 * The handshake only authenticates the connection. Protecting later traffic from tampering requires TLS.
 */
const HEAD_BYTES = 2;
const REFUSE_BYTES = 4;
const TEXT_BYTES_MAX = 512;
const PROOF_BYTES_MAX = 64;
const FOUNDING_ID_BYTES = 32;

/**
 * Maximum size of a handshake frame, with headroom for later protocol versions. This limit caps how much memory an
 * unauthenticated client can make this node allocate.
 */
export const HANDSHAKE_BYTES_MAX = 4 * 1024;

/** Maximum size of a standing, which only an authenticated peer may send. It fits over 100 members with long names. */
export const STANDING_BYTES_MAX = 128 * 1024;

/** The default of `Network.handshakeMsMax`. It allows for several intercontinental round trips. */
export const HANDSHAKE_MS_MAX = 1_000;

/** Handshake frame types. Never reuse a number. Types below 64 are RPCs, and 65 was the welcome frame of protocol 1. */
const FrameType = {
  hello: 64,
  refuse: 66,
  challenge: 67,
  proof: 68,
  welcome: 69,
  standing: 70,
} as const;

/** Rejection codes. The numbers are part of the wire format, so never reuse one. */
const CODES = {
  version: 1,
  cluster: 2,
  epoch: 3,
  'wrong-node': 4,
  instance: 5,
  'stale-incarnation': 6,
  'unknown-node': 7,
  unauthenticated: 8,
  removed: 9,
} as const;

export type RefusalCode = keyof typeof CODES;

/** Why a handshake was rejected. `text` is a human-readable clause that both nodes may log. */
export interface Refusal {
  readonly code: RefusalCode;
  readonly text: string;
}

/** The accepting node's response to a hello frame. */
export interface Challenge {
  readonly remote: Greeting;
  /** The acceptor's proof, which is empty if it has no secret. */
  readonly proof: Buffer;
}

export interface Welcome {
  readonly kind: 'welcome';
  readonly heldVersion?: number | undefined;
  /** The confirmed identity of the acceptor's cluster. */
  readonly foundingId?: string | undefined;
}

/** A handshake frame sent by the acceptor. */
type AcceptorFrame =
  | { readonly kind: 'challenge'; readonly challenge: Challenge }
  | Welcome
  | { readonly kind: 'refuse'; readonly refusal: Refusal };

/** The side that computes a proof. */
type Prover = 'acceptor' | 'dialer';

/** Returns the bytes over which a proof is computed. The nonces make these bytes unique to one stream. */
export function transcriptOf(prover: Prover, hello: Greeting, challenge: Greeting): Buffer {
  const remote = [
    encodeGreeting(FrameType.hello, hello),
    encodeGreeting(FrameType.challenge, challenge),
  ];
  return Buffer.concat([Buffer.from(`rrmq-raft/2 ${prover}\n`), ...remote]);
}

export const encodeHello = (hello: Greeting): EncodedFrame =>
  framed(encodeGreeting(FrameType.hello, hello));

export const encodeChallenge = ({ remote, proof }: Challenge): EncodedFrame =>
  framed(encodeGreeting(FrameType.challenge, remote), sized(proof));

export const encodeProof = (proof: Buffer): EncodedFrame =>
  framed(headOf(FrameType.proof), sized(proof));

export function encodeWelcome(heldVersion?: number, foundingId?: string): EncodedFrame {
  const head = headOf(FrameType.welcome);
  if (heldVersion === undefined && foundingId === undefined) return framed(head);
  return framed(head, u16(heldVersion ?? 0), Buffer.from(foundingId ?? '', 'latin1'));
}

export const encodeStanding = (standing: Standing): EncodedFrame =>
  framed(headOf(FrameType.standing), Buffer.from(JSON.stringify(standing)));

export function encodeRefuse({ code, text }: Refusal): EncodedFrame {
  const textBytes = Buffer.from(text).subarray(0, TEXT_BYTES_MAX);
  return framed(headOf(FrameType.refuse), u16(CODES[code]), textBytes);
}

const headOf = (type: number): Buffer => Buffer.of(LAYOUT_VERSION, type);

function sized(proof: Buffer): Buffer {
  assert(proof.length <= PROOF_BYTES_MAX, 'a proof must not exceed 64 bytes');
  return Buffer.concat([u16(proof.length), proof]);
}

const u16 = (value: number): Buffer => Buffer.of(value & 0xff, value >> 8);

function framed(...parts: Buffer[]): EncodedFrame {
  const frame = Buffer.concat([Buffer.alloc(LENGTH_BYTES), ...parts]);
  frame.writeUInt32LE(frame.length - LENGTH_BYTES, 0);
  return { chunks: [frame], bytes: frame.length };
}

const hasType = (frame: Buffer, type: number): boolean =>
  frame[0] === LAYOUT_VERSION && frame[1] === type;

export const isHello = (frame: Buffer): boolean => hasType(frame, FrameType.hello);

/**
 * Checks whether a frame is a hello or a proof, without validating the frame. This is used to ignore duplicates of
 * those frames, which a faulty network may deliver.
 */
export const isDialerFrame = (frame: Buffer): boolean =>
  isHello(frame) || hasType(frame, FrameType.proof);

/**
 * Checks whether a frame is a challenge or a welcome, without validating the frame. `refuse` is excluded because it
 * ends the stream.
 */
export const isAcceptorFrame = (frame: Buffer): boolean =>
  hasType(frame, FrameType.challenge) || hasType(frame, FrameType.welcome);

/** Decodes a hello frame. Returns `undefined` if the frame is invalid or has another type. */
export function decodeHello(frame: Buffer): Greeting | undefined {
  const decoded = isHello(frame) ? decodeGreeting(frame) : undefined;
  return decoded?.bytes === frame.length ? decoded.remote : undefined;
}

/** Decodes a proof frame. Returns `undefined` if the frame is invalid or has another type. */
export function decodeProof(frame: Buffer): Buffer | undefined {
  return hasType(frame, FrameType.proof) ? proofAt(frame, HEAD_BYTES) : undefined;
}

/** Decodes a `challenge`, `welcome` or `refuse` frame. Returns `undefined` for anything else. */
export function decodeAcceptorFrame(frame: Buffer): AcceptorFrame | undefined {
  if (hasType(frame, FrameType.refuse)) return decodeRefuse(frame);
  if (hasType(frame, FrameType.challenge)) return decodeChallenge(frame);
  if (!hasType(frame, FrameType.welcome)) return undefined;
  if (frame.length === HEAD_BYTES) return { kind: 'welcome' };
  const idBytes = frame.length - HEAD_BYTES - 2;
  if (idBytes !== 0 && idBytes !== FOUNDING_ID_BYTES) return undefined;
  const heldVersion = frame.readUInt16LE(HEAD_BYTES) || undefined;
  const foundingId = frame.toString('latin1', HEAD_BYTES + 2) || undefined;
  return { kind: 'welcome', heldVersion, foundingId };
}

/** Decodes a standing frame. Returns `undefined` if the frame is invalid or has another type. */
export function decodeStanding(frame: Buffer): Standing | undefined {
  if (!hasType(frame, FrameType.standing)) return undefined;
  return parseStanding(frame.toString('utf8', HEAD_BYTES));
}

function decodeChallenge(frame: Buffer): AcceptorFrame | undefined {
  const decoded = decodeGreeting(frame);
  if (decoded === undefined) return undefined;
  const proof = proofAt(frame, decoded.bytes);
  return proof && { kind: 'challenge', challenge: { remote: decoded.remote, proof } };
}

function decodeRefuse(frame: Buffer): AcceptorFrame | undefined {
  if (frame.length < REFUSE_BYTES || frame.length > REFUSE_BYTES + TEXT_BYTES_MAX) return undefined;
  const number = frame.readUInt16LE(2);
  const code = (Object.keys(CODES) as RefusalCode[]).find((name) => CODES[name] === number);
  if (code === undefined) return undefined;
  return { kind: 'refuse', refusal: { code, text: frame.toString('utf8', REFUSE_BYTES) } };
}

/** Returns a copy of the proof at `offset`, which must be the last field of the frame. */
function proofAt(frame: Buffer, offset: number): Buffer | undefined {
  if (offset + 2 > frame.length) return undefined;
  const start = offset + 2;
  const isWhole = start + frame.readUInt16LE(offset) === frame.length;
  if (!isWhole || frame.length - start > PROOF_BYTES_MAX) return undefined;
  return Buffer.from(frame.subarray(start));
}
