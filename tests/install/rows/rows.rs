// SPDX-License-Identifier: Apache-2.0
//! See tests/harness/rows.py.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let db = firn::Database::open("rows.db")?;
    if std::env::args().len() > 1 {
        for line in std::io::stdin().lines() {
            let line = line?;
            let (key, value) = line.split_once('\t').ok_or("a line has no tab")?;
            db.put(key, value)?;
        }
        db.compact_range(..)?;
    } else {
        for row in db.range(..) {
            let (key, value) = row?;
            println!("{}\t{}", String::from_utf8(key)?, String::from_utf8(value)?);
        }
    }
    Ok(db.close()?)
}
