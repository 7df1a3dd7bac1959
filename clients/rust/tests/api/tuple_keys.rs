// SPDX-License-Identifier: Apache-2.0
//! Tuple keys have the bytes of the other languages, and sort by their parts.

use firn::{parse_tuple_key, tuple_key, tuple_range};

/// From Python's `tuple_key`. The test of the C API has the same key.
const KEY: &[u8] = b"\x02a\0\xff\0\x01b\0\x12\xfe\xff\x1c\xff\xff\xff\xff\xff\xff\xff\xff\
    \x21\x3f\xf3\xff\xff\xff\xff\xff\xff\x27\0";
type Parts = (String, Vec<u8>, i16, u64, f64, bool, Option<u8>);

#[test]
fn every_type_has_the_bytes_of_the_other_languages() {
    assert_eq!(tuple_key(("a\0", b"b", -256, u64::MAX, -3.5, Some(true), None::<u8>)), KEY);
    assert_eq!(tuple_key(parse_tuple_key::<Parts>(KEY).unwrap()), KEY);
    assert_eq!(tuple_key((0, 255, -255, false)), b"\x14\x15\xff\x13\0\x26");
}

#[test]
fn a_key_of_other_parts_is_refused() {
    assert!((0..KEY.len()).all(|size| parse_tuple_key::<Parts>(&KEY[..size]).is_none()));
    assert_eq!(parse_tuple_key::<(String,)>(KEY), None);
    assert_eq!(parse_tuple_key::<(String,)>(&tuple_key((b"\xff",))), None);
    for key in [tuple_key((-1,)), tuple_key((256,)), tuple_key((1.0,)), tuple_key(("1",))] {
        assert_eq!(parse_tuple_key::<(u8,)>(&key), None);
    }
}

#[test]
fn numbers_sort_by_value_and_parse_back() {
    let powers = (0..64).flat_map(|shift| [i64::MIN >> shift, i64::MAX >> shift]);
    let mut integers = Vec::from_iter(powers.flat_map(|number| [number, number.wrapping_add(1)]));
    integers.sort();
    assert!(integers.is_sorted_by_key(|number| tuple_key((number,))));
    assert!(integers.iter().all(|&n| parse_tuple_key(&tuple_key((n,))) == Some((n,))));
    let reals = [f64::NEG_INFINITY, -1.5, -0.0, 0.0, 1e-300, 2.0, f64::INFINITY];
    assert!(reals.is_sorted_by_key(|number| tuple_key((number,))));
    assert!(reals.iter().all(|&n| parse_tuple_key(&tuple_key((n,))) == Some((n,))));
}

#[test]
fn a_range_has_longer_tuples_but_no_longer_strings() {
    let keys = [tuple_key(("a",)), tuple_key(("a", true)), tuple_key(("a\0",)), tuple_key(("ab",))];
    assert_eq!(keys.map(|key| tuple_range(("a",)).contains(&key)), [true, true, false, false]);
}
