// SPDX-License-Identifier: Apache-2.0
//
// Numbers, units, times and keys as text.

export const NONE = '–'
export const BYTE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB']

export const sum = values => values.reduce((a, b) => a + b, 0)
export const peak = values => values.reduce((a, b) => b > a ? b : a, 0)
export const number = n =>
  n.toLocaleString('en', n < 10 ? { maximumSignificantDigits: 2 } : { maximumFractionDigits: 0 })
export const estimate = n => n.toLocaleString('en', { maximumSignificantDigits: 3 })
export const plural = (n, one, many = one + 's') => `${number(n)} ${n === 1 ? one : many}`
export const percent = share => share > 0 && share < 0.01 ? '<1%' : `${number(Math.round(100 * share))}%`
export const capitalize = text => text.charAt(0).toUpperCase() + text.slice(1)
export const timeOfDay = unixMs => new Date(unixMs).toLocaleTimeString('en-GB')

export const byteUnitOf = bytes => Math.min(5, Math.floor(Math.log2(Math.max(1, bytes)) / 10))

export function size (bytes) {
  const unit = byteUnitOf(bytes)
  return `${(bytes / 1024 ** unit).toFixed(unit ? 1 : 0)} ${BYTE_UNITS[unit]}`
}

export function latency (us) {
  if (!Number.isFinite(us)) return NONE
  if (us >= 1e7) return '≥10 s' // The last histogram bucket.
  return us < 1e6 ? `${number(us / 1e3)} ms` : `${number(us / 1e6)} s`
}

export function duration (seconds) {
  const [length, unit] = [[86400, 'days'], [3600, 'h'], [60, 'min']].find(([n]) => seconds >= 2 * n) ?? [1, 's']
  return `${Math.round(seconds / length)} ${unit}`
}

// Writes control, direction and other invisible characters as \xNN, like the command line.
export const visible = text => text.replace(/[\p{C}\p{Zl}\p{Zp}\p{Default_Ignorable_Code_Point}]/gu, character =>
  [...new TextEncoder().encode(character)].map(byte => '\\x' + byte.toString(16).padStart(2, '0')).join(''))

// The node escapes every byte that is not ASCII. This restores those that are valid UTF-8.
export const decodeKey = escaped =>
  visible(escaped.replace(/\\\\|\\x[c-f][0-9a-f](\\x[89ab][0-9a-f])+/g, bytes => {
    try {
      return decodeURIComponent(bytes.replaceAll('\\x', '%'))
    } catch {
      return bytes
    }
  }))

// Cuts the middle, because neighboring keys differ at their ends.
export function shorten (text, length) {
  const characters = [...text]
  if (characters.length <= length) return text
  const head = Math.floor((length - 1) / 2)
  return [...characters.slice(0, head), '…', ...characters.slice(head + 1 - length)].join('')
}
