// SPDX-License-Identifier: Apache-2.0
//! Uses the crates `lz4` and `zstd` beside Firn. Then checks a database and its archive, whose Bloom
//! filters and checksums come from the C library of xxHash, and prints the number of keys.

use std::io::Write;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut frame = lz4::EncoderBuilder::new().build(Vec::new())?;
    frame.write_all(b"text")?;
    frame.finish().1?;
    assert_eq!(zstd::decode_all(&*zstd::encode_all(&b"text"[..], 3)?)?, b"text");

    let refused = firn::Archive::open("s3://bucket/app").unwrap_err();
    assert!(refused.to_string().contains(r#"add features = ["s3"]"#));

    let paths = Vec::from_iter(std::env::args().skip(1));
    let db = firn::Database::open(&paths[0])?;
    for entry in db.range(..) {
        let (key, value) = entry?;
        assert_eq!(db.get(key)?, Some(value));
    }
    assert!(firn::Archive::in_directory(&paths[1])?.verify()?.objects > 0);
    println!("{}", db.count(..)?);
    Ok(())
}
