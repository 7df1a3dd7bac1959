// SPDX-License-Identifier: Apache-2.0
//
// An open snapshot of etcd, or the database of a stopped one. While it is open, etcd cannot start
// on the file.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "env/posix_descriptor.h"
#include "etcd/bolt_reader.h"
#include "firn/result.h"

namespace firn::cluster {

struct BoltFile {
  // Verifies the SHA-256 sum that ends a snapshot. kBusy if etcd is running on the file;
  // kCorruption, without advice.
  static Result<BoltFile> Open(const std::string& path);

  // Returns the value of a key in a small bucket, or nullopt.
  Result<std::optional<std::string>> Get(std::string_view bucket, std::string_view key) const;
  // Returns 0 if the history was never compacted.
  Result<std::uint64_t> CompactedRevision() const;
  Result<std::uint64_t> Revision() const;
  // Changes whenever etcd runs on the file, or another snapshot replaces it. Reads a few pages.
  Result<std::string> Fingerprint() const;

  posix::Descriptor lock;
  etcd::BoltReader reader;
  bool has_checksum = false;  // A copy of a database has none.
};

// Decodes the first eight bytes.
std::uint64_t FromBigEndian(std::string_view bytes);

}  // namespace firn::cluster
