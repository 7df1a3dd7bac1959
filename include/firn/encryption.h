// SPDX-License-Identifier: Apache-2.0
//
// Encrypts and authenticates an archive before it leaves the machine (docs/archive/encryption.md).
//
//   const std::string key = firn::ReadArchiveKey("/etc/app/archive.key").value();
//   options.SetArchiveStore(firn::OpenEncryptedStore(bucket, key).value());
//
// This is in libfirn_s3 (CMake: firn::s3, pkg-config: firn-s3), so that libfirn does not depend on
// OpenSSL. A build without OpenSSL returns kUnsupported. A key is 32 random bytes, not a password.
//
// Encryption adds 0.3% to an archive's size, and no request to a read. It does not hide the names,
// sizes and times of objects. Anyone who may write to the store can still delete objects, so that
// an older state looks like the newest, or substitute objects that were encrypted with the same key
// elsewhere. So give each database a key of its own.
//
// The library's checkpoints and backups are not encrypted. If the database has ever had a key,
// Backup returns kInvalidArgument unless its folder has a file named PLAINTEXT. Each plain copy
// reports an event, which is a RuntimeWarning in Python and FIRN_PLAINTEXT_COPY in Node.js. A
// directory remembers that it has had a key, and so do its copies, repairs and restores.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "firn/language.h"
#include "firn/object_store.h"
#include "firn/result.h"

#pragma GCC visibility push(default)
namespace firn {

// Reads a key in hexadecimal, in Base64 or as raw bytes. `openssl rand -hex 32` creates one.
Result<std::string> ReadArchiveKey(const std::string& path);

// Returns a store for one archive, whose objects are encrypted in `store`. Makes no request. Its
// calls also fail with
//   kInvalidArgument  if the archive has another key, or is not encrypted
//   kCorruption       if an object was changed, truncated, renamed or added without the key
// Its Url() starts with "encrypted:", which a wrapper must pass on: a database that has seen that
// uploads nothing to a store without it.
// A forked child must open its own store: that of its parent returns kClosed.
Result<std::shared_ptr<ObjectStore>> OpenEncryptedStore(std::shared_ptr<ObjectStore> store,
                                                        std::string_view key);

enum class OldKey : std::uint8_t { kRevoke, kKeep };

// Lets `new_key` open the archive, and uploads no data. `store` is the one that OpenEncryptedStore
// takes, not its result. Safe beside a writer, and may be repeated after a failure. With kKeep, the
// old key works until a writer starts with the new one. Run one rotation at a time.
//
// Old objects are not encrypted again. Anyone who has the old key and an earlier copy of the folder
// FIRN-KEYS/, as a versioned bucket keeps it, can still read them.
Result<void> RotateArchiveKey(const std::shared_ptr<ObjectStore>& store, std::string_view old_key,
                              std::string_view new_key, OldKey old = OldKey::kRevoke);

}  // namespace firn
#pragma GCC visibility pop
