// SPDX-License-Identifier: Apache-2.0
//! Composite keys in FoundationDB's tuple encoding, as in `firn/tuple_key.h`. The crate does not
//! export the traits, so that they can change.

use std::ops::Range;

const NULL: u8 = 0x00;
const BYTES: u8 = 0x01;
const TEXT: u8 = 0x02;
const INTEGER_ZERO: u8 = 0x14; // Plus the byte length if positive, minus it if negative.
const DOUBLE: u8 = 0x21;
const FALSE: u8 = 0x26;
const TRUE: u8 = 0x27;
const SIGN: u64 = 1 << 63;

/// Encodes a tuple of up to twelve parts as a key that sorts by them. Firn's other languages and
/// FoundationDB's tuple layer give the same bytes.
///
/// In their sort order, parts are: `None`, bytes (`[u8]`, `[u8; N]`, `Vec<u8>`), text (`str`,
/// `String`), integers of up to 64 bits, `f64` and `bool`. References and `Some` stand for their
/// content. A string of C++ is text.
///
/// ```
/// use firn::{parse_tuple_key, tuple_key, tuple_range};
///
/// # let db = firn::Database::in_memory()?;
/// db.put(tuple_key(("invoice", 10)), "ten")?;
/// db.put(tuple_key(("invoice", 9)), "nine")?;
/// let (key, _) = db.range(tuple_range(("invoice",))).next().unwrap()?;
/// let (_, number): (String, u32) = parse_tuple_key(&key).unwrap();
/// assert_eq!(number, 9);
/// # Ok::<(), firn::Error>(())
/// ```
pub fn tuple_key(parts: impl EncodeTuple) -> Vec<u8> {
    parts.encode()
}

/// Returns the range of all [tuple keys](tuple_key()) that begin with these parts.
pub fn tuple_range(parts: impl EncodeTuple) -> Range<Vec<u8>> {
    let lower = parts.encode();
    let upper = [&lower[..], &[0xff]].concat(); // FF starts no part, but can continue a string.
    lower..upper
}

/// Decodes a [tuple key](tuple_key()), or returns `None` if its parts differ in number or type.
/// `Vec<u8>` and `String` both take bytes and text. Use an `Option` for a part that may be `None`.
pub fn parse_tuple_key<T: DecodeTuple>(key: &[u8]) -> Option<T> {
    T::decode(key)
}

#[diagnostic::on_unimplemented(note = "pass a tuple: one with a single part is `(part,)`")]
pub trait EncodeTuple {
    fn encode(&self) -> Vec<u8>;
}

pub trait DecodeTuple: Sized {
    fn decode(key: &[u8]) -> Option<Self>;
}

pub trait EncodePart {
    fn append_to(&self, key: &mut Vec<u8>);
}

pub trait DecodePart: Sized {
    /// Consumes the bytes that follow the part's type code.
    fn decode(code: u8, rest: &mut &[u8]) -> Option<Self>;
}

/// Implements the traits for the tuple of these parts, and for all shorter ones.
macro_rules! tuples {
    () => {};
    ($first:ident: $First:ident $(, $part:ident: $Part:ident)*) => {
        impl<$First: EncodePart, $($Part: EncodePart),*> EncodeTuple for ($First, $($Part),*) {
            fn encode(&self) -> Vec<u8> {
                let (($first, $($part),*), mut key) = (self, Vec::new());
                $first.append_to(&mut key);
                $($part.append_to(&mut key);)*
                key
            }
        }

        impl<$First: DecodePart, $($Part: DecodePart),*> DecodeTuple for ($First, $($Part),*) {
            fn decode(mut key: &[u8]) -> Option<Self> {
                let parts = (take_part(&mut key)?, $(take_part::<$Part>(&mut key)?),*);
                key.is_empty().then_some(parts)
            }
        }

        tuples!($($part: $Part),*);
    };
}

tuples!(a: A, b: B, c: C, d: D, e: E, f: F, g: G, h: H, i: I, j: J, k: K, l: L);

fn take_byte(rest: &mut &[u8]) -> Option<u8> {
    rest.split_off_first().copied()
}

fn take_big_endian(rest: &mut &[u8], size: u8) -> Option<u64> {
    (0..size).try_fold(0, |number, _| Some((number << 8) | u64::from(take_byte(rest)?)))
}

fn take_part<T: DecodePart>(rest: &mut &[u8]) -> Option<T> {
    T::decode(take_byte(rest)?, rest)
}

impl<T: EncodePart + ?Sized> EncodePart for &T {
    fn append_to(&self, key: &mut Vec<u8>) {
        T::append_to(self, key);
    }
}

impl<T: EncodePart> EncodePart for Option<T> {
    fn append_to(&self, key: &mut Vec<u8>) {
        match self {
            Some(part) => part.append_to(key),
            None => key.push(NULL),
        }
    }
}

impl<T: DecodePart> DecodePart for Option<T> {
    fn decode(code: u8, rest: &mut &[u8]) -> Option<Self> {
        if code == NULL { Some(None) } else { T::decode(code, rest).map(Some) }
    }
}

/// A zero byte is escaped as 00 FF, and a lone zero ends the string.
fn append_string(code: u8, bytes: &[u8], key: &mut Vec<u8>) {
    key.push(code);
    for &byte in bytes {
        key.push(byte);
        if byte == 0 {
            key.push(0xff);
        }
    }
    key.push(0);
}

macro_rules! strings {
    ($($type:ty => $code:ident),*) => {$(
        impl EncodePart for $type {
            fn append_to(&self, key: &mut Vec<u8>) {
                append_string($code, self.as_ref(), key);
            }
        }
    )*};
}

strings!(str => TEXT, String => TEXT, [u8] => BYTES, Vec<u8> => BYTES);

impl<const N: usize> EncodePart for [u8; N] {
    fn append_to(&self, key: &mut Vec<u8>) {
        append_string(BYTES, self, key);
    }
}

impl DecodePart for Vec<u8> {
    fn decode(code: u8, rest: &mut &[u8]) -> Option<Self> {
        let mut bytes = matches!(code, BYTES | TEXT).then(Vec::new)?;
        loop {
            let byte = take_byte(rest)?;
            if byte == 0 {
                let Some(after) = rest.strip_prefix(&[0xff]) else { return Some(bytes) };
                *rest = after;
            }
            bytes.push(byte);
        }
    }
}

impl<const N: usize> DecodePart for [u8; N] {
    fn decode(code: u8, rest: &mut &[u8]) -> Option<Self> {
        Vec::decode(code, rest)?.try_into().ok()
    }
}

impl DecodePart for String {
    fn decode(code: u8, rest: &mut &[u8]) -> Option<Self> {
        String::from_utf8(Vec::decode(code, rest)?).ok()
    }
}

/// A negative number is stored as the complement of its magnitude.
fn append_integer(number: i128, key: &mut Vec<u8>) {
    let magnitude = number.unsigned_abs() as u64;
    let size = 8 - magnitude.leading_zeros() as u8 / 8;
    let (code, stored) = if number < 0 {
        (INTEGER_ZERO - size, !magnitude)
    } else {
        (INTEGER_ZERO + size, magnitude)
    };
    key.push(code);
    key.extend(&stored.to_be_bytes()[usize::from(8 - size)..]);
}

fn decode_integer(code: u8, rest: &mut &[u8]) -> Option<i128> {
    let size = Some(code.abs_diff(INTEGER_ZERO)).filter(|&size| size <= 8)?;
    let stored = i128::from(take_big_endian(rest, size)?);
    Some(if code < INTEGER_ZERO { stored + 1 - (1 << (8 * size)) } else { stored })
}

macro_rules! integers {
    ($($type:ty),*) => {$(
        impl EncodePart for $type {
            fn append_to(&self, key: &mut Vec<u8>) {
                append_integer(*self as i128, key);
            }
        }

        impl DecodePart for $type {
            fn decode(code: u8, rest: &mut &[u8]) -> Option<Self> {
                decode_integer(code, rest)?.try_into().ok()
            }
        }
    )*};
}

integers!(i8, i16, i32, i64, isize, u8, u16, u32, u64, usize);

impl EncodePart for f64 {
    /// Flips all bits of a negative number, and only the sign bit otherwise.
    fn append_to(&self, key: &mut Vec<u8>) {
        let bits = self.to_bits();
        key.push(DOUBLE);
        key.extend((if bits & SIGN == 0 { bits | SIGN } else { !bits }).to_be_bytes());
    }
}

impl DecodePart for f64 {
    fn decode(code: u8, rest: &mut &[u8]) -> Option<Self> {
        let stored = take_big_endian(rest, 8).filter(|_| code == DOUBLE)?;
        Some(f64::from_bits(if stored & SIGN == 0 { !stored } else { stored & !SIGN }))
    }
}

impl EncodePart for bool {
    fn append_to(&self, key: &mut Vec<u8>) {
        key.push(if *self { TRUE } else { FALSE });
    }
}

impl DecodePart for bool {
    fn decode(code: u8, _: &mut &[u8]) -> Option<Self> {
        matches!(code, FALSE | TRUE).then_some(code == TRUE)
    }
}
