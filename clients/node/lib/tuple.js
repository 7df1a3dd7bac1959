'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Keys that sort by their parts, with the bytes of firn/tuple_key.h. Other languages give 7 and 7.0
// different bytes, and JavaScript cannot tell them apart. So the program chooses what its numbers are.
// Taking only the whole ones for integers would make 2 sort before 1.5.

const { invalidArgument } = require('./internal')

const [NULL, BYTES, TEXT, ZERO, DOUBLE, FALSE, TRUE] = [0x00, 0x01, 0x02, 0x14, 0x21, 0x26, 0x27]
const INTEGER_BYTES_MAX = 8
const ESCAPE = 0xff // Follows a zero byte within a text. No part starts with it.

// The last part of a range's upper bound.
const AFTER_ALL = Symbol('afterAll')

// For each decoded tuple, by index: its NaNs and whole doubles, whose values do not determine their bytes.
const decodedDoubles = new WeakMap()

const invert = bytes => bytes.map(byte => byte ^ 0xff)
const flipSign = bytes => bytes.map((byte, i) => i === 0 ? byte ^ 0x80 : byte)

function encodeBytes (code, bytes) {
  const encoded = [code]
  for (const byte of bytes) {
    encoded.push(byte)
    if (byte === 0) encoded.push(ESCAPE)
  }
  return [...encoded, 0]
}

function encodeInteger (integer) {
  const bytes = []
  for (let rest = integer < 0n ? -integer : integer; rest > 0n; rest >>= 8n) bytes.unshift(Number(rest & 0xffn))
  if (bytes.length > INTEGER_BYTES_MAX) throw invalidArgument(`The part ${integer} of a tuple key does not fit in 64 bits`)
  return integer < 0n ? [ZERO - bytes.length, ...invert(bytes)] : [ZERO + bytes.length, ...bytes]
}

function encodeDouble (number) {
  const bytes = Buffer.from('7ff8000000000000', 'hex') // JavaScript does not define the bits of a NaN.
  if (!Number.isNaN(number)) bytes.writeDoubleBE(number)
  return [DOUBLE, ...bytes[0] >= 0x80 ? invert(bytes) : flipSign(bytes)]
}

// What a number is, for each encoding.
const UNDECIDED = {
  encode (number) {
    if (!Number.isInteger(number)) return encodeDouble(number)
    throw invalidArgument('A whole number in a tuple key could be an integer or a double, which are different keys: pass a bigint, or ' +
      "use the keyEncoding 'tupleEncoding.integers' or 'tupleEncoding.doubles', also as the second argument of tupleRange(). " +
      'Keys that were stored from numbers have doubles')
  },
  fromInteger: integer => integer,
  fromDouble: number => number
}
const DOUBLES = { ...UNDECIDED, encode: encodeDouble }
const INTEGERS = {
  encode (number) {
    if (Number.isSafeInteger(number)) return encodeInteger(BigInt(number))
    throw invalidArgument("With 'tupleEncoding.integers', each number of a tuple key must be a safe integer: pass a bigint, or use 'tupleEncoding.doubles'")
  },
  fromInteger: integer => Number.isSafeInteger(Number(integer)) ? Number(integer) : integer,
  fromDouble () {
    throw invalidArgument("The tuple key has a double, which 'tupleEncoding.integers' would take for an integer: read it with 'tupleEncoding.doubles'")
  }
}

function encodePart (part, numbers) {
  if (part === null) return [NULL]
  if (part === AFTER_ALL) return [ESCAPE]
  if (part instanceof Uint8Array) return encodeBytes(BYTES, part)
  if (typeof part === 'string' && part.isWellFormed()) return encodeBytes(TEXT, Buffer.from(part))
  if (typeof part === 'bigint') return encodeInteger(part)
  if (typeof part === 'number') return numbers.encode(part)
  if (typeof part === 'boolean') return [part ? TRUE : FALSE]
  throw invalidArgument('Each part of a tuple key must be null, a Uint8Array, a string of valid Unicode, a bigint, a number or a boolean')
}

function checkParts (parts) {
  if (!Array.isArray(parts)) throw invalidArgument('A tuple key must be an array')
}

class TupleReader {
  #key
  #numbers
  #next = 0

  constructor (key, numbers) {
    this.#key = key
    this.#numbers = numbers
  }

  readParts () {
    const parts = []
    const doubles = []
    while (this.#next < this.#key.length) {
      const start = this.#next
      const part = this.#readPart()
      if (this.#key[start] === DOUBLE && (Number.isNaN(part) || (this.#numbers === UNDECIDED && Number.isInteger(part)))) {
        doubles[parts.length] = { number: part, bytes: [...this.#key.subarray(start, this.#next)] }
      }
      parts.push(part)
    }
    if (doubles.length > 0) decodedDoubles.set(parts, doubles)
    return parts
  }

  #readByte () {
    if (this.#next === this.#key.length) throw invalidArgument('The tuple key is truncated')
    return this.#key[this.#next++]
  }

  #read (length) {
    return Array.from({ length }, () => this.#readByte())
  }

  #readPart () {
    const code = this.#readByte()
    if (code === NULL) return null
    if (code === FALSE || code === TRUE) return code === TRUE
    if (code === BYTES) return this.#readBytes()
    if (code === TEXT) return this.#readText()
    if (code === DOUBLE) return this.#numbers.fromDouble(this.#readDouble())
    if (Math.abs(code - ZERO) <= INTEGER_BYTES_MAX) return this.#numbers.fromInteger(this.#readInteger(code - ZERO))
    throw invalidArgument(`The key is not a tuple: it has the type code 0x${code.toString(16)}`)
  }

  #readBytes () {
    for (const bytes = []; ;) {
      const byte = this.#readByte()
      if (byte === 0 && this.#key[this.#next] !== ESCAPE) return Buffer.from(bytes)
      if (byte === 0) this.#next++
      bytes.push(byte)
    }
  }

  #readText () {
    const bytes = this.#readBytes()
    const text = bytes.toString()
    if (!bytes.equals(Buffer.from(text))) throw invalidArgument("The tuple key has a text that is not UTF-8: read it as a 'buffer'")
    return text
  }

  #readDouble () {
    const bytes = this.#read(8)
    return Buffer.from(bytes[0] >= 0x80 ? flipSign(bytes) : invert(bytes)).readDoubleBE()
  }

  #readInteger (signedLength) {
    const toInteger = bytes => bytes.reduce((integer, byte) => integer << 8n | BigInt(byte), 0n)
    return signedLength < 0 ? -toInteger(invert(this.#read(-signedLength))) : toInteger(this.#read(signedLength))
  }
}

const newEncoding = (name, numbers) => ({
  name,
  format: 'buffer',
  encode (parts) {
    checkParts(parts)
    const doubles = decodedDoubles.get(parts)
    const isAsDecoded = (part, i) => doubles?.[i] !== undefined && Object.is(doubles[i].number, part)
    return Buffer.from(Array.from(parts, (part, i) => isAsDecoded(part, i) ? doubles[i].bytes : encodePart(part, numbers)).flat())
  },
  decode: key => new TupleReader(key, numbers).readParts()
})

const tupleEncoding = {
  ...newEncoding('firn-tuple', UNDECIDED),
  integers: newEncoding('firn-tuple-integers', INTEGERS),
  doubles: newEncoding('firn-tuple-doubles', DOUBLES)
}

function tupleRange (parts, keyEncoding = tupleEncoding) {
  checkParts(parts)
  if (typeof keyEncoding?.encode !== 'function') throw invalidArgument('The second argument must be a tuple encoding')
  const [gte, lt] = [[...parts], [...parts, AFTER_ALL]]
  for (const bound of decodedDoubles.has(parts) ? [gte, lt] : []) decodedDoubles.set(bound, decodedDoubles.get(parts))
  return { gte, lt, keyEncoding }
}

module.exports = { tupleEncoding, tupleRange }
