'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Keys that sort by their parts, with the bytes of firn/tuple_key.h. A number is always a double:
// if whole ones were integers, 2 would sort before 1.5.

const { invalidArgument } = require('./internal')

const [NULL, BYTES, TEXT, ZERO, DOUBLE, FALSE, TRUE] = [0x00, 0x01, 0x02, 0x14, 0x21, 0x26, 0x27]
const INTEGER_BYTES_MAX = 8
const ESCAPE = 0xff // Follows a zero byte within a text. No part starts with it.

// The last part of a range's upper bound.
const AFTER_ALL = Symbol('afterAll')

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

function encodePart (part) {
  if (part === null) return [NULL]
  if (part === AFTER_ALL) return [ESCAPE]
  if (part instanceof Uint8Array) return encodeBytes(BYTES, part)
  if (typeof part === 'string' && part.isWellFormed()) return encodeBytes(TEXT, Buffer.from(part))
  if (typeof part === 'bigint') return encodeInteger(part)
  if (typeof part === 'number') return encodeDouble(part)
  if (typeof part === 'boolean') return [part ? TRUE : FALSE]
  throw invalidArgument('Each part of a tuple key must be null, a Uint8Array, a string of valid Unicode, a bigint, a number or a boolean')
}

function checkParts (parts) {
  if (!Array.isArray(parts)) throw invalidArgument('A tuple key must be an array')
}

class TupleReader {
  #key
  #next = 0

  constructor (key) {
    this.#key = key
  }

  * parts () {
    while (this.#next < this.#key.length) yield this.#readPart()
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
    if (code === DOUBLE) return this.#readDouble()
    if (Math.abs(code - ZERO) <= INTEGER_BYTES_MAX) return this.#readInteger(code - ZERO)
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

const tupleEncoding = {
  name: 'firn-tuple',
  format: 'buffer',
  encode (parts) {
    checkParts(parts)
    return Buffer.from(Array.from(parts, encodePart).flat())
  },
  decode: key => [...new TupleReader(key).parts()]
}

function tupleRange (parts) {
  checkParts(parts)
  return { gte: [...parts], lt: [...parts, AFTER_ALL], keyEncoding: tupleEncoding }
}

module.exports = { tupleEncoding, tupleRange }
