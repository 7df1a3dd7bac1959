// SPDX-License-Identifier: Apache-2.0
//
// Reads the end of etcd's write-ahead log, to learn which writes it has. Its files are named
// SEQUENCE-INDEX.wal, in hexadecimal, and hold the records of proto/etcd/wal.proto:
//
//   frame := size:u56 padding:u3 unused:u4 is_padded:u1 record:byte[size] byte[padding]
//
// A frame of zeros ends a file. The files are untrusted.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "env/file_system.h"
#include "firn/result.h"

namespace firn::cluster {

// An entry that may change the data or the members.
struct EtcdWrite {
  enum class Kind : std::uint8_t { kData, kV2Data, kGrant, kRevoke, kMemberChange, kSnapshot };

  std::uint64_t index = 0;
  Kind kind = Kind::kData;
  std::uint64_t lease = 0;
  std::string member_change{};  // Serialized.
};

struct EtcdWal {
  std::uint64_t member = 0;
  std::uint64_t cluster = 0;
  std::uint64_t commit = 0;  // May lag behind what the cluster has committed.
  std::uint64_t last = 0;
  std::vector<EtcdWrite> writes{};  // In order.
  bool has_requests = false;        // False in a directory that was restored and never started.
};

// Returns the writes after the index `after`, and reads only the files that may have them.
// kNotFound if there is no log. kCorruption if any of those entries is missing or damaged, even by
// a torn write, because that cannot be told from the loss of an acknowledged entry.
Result<EtcdWal> ReadEtcdWal(FileSystem& files, const std::string& directory, std::uint64_t after);

// The name of a log or snapshot file: two numbers and a suffix.
struct EtcdFileName {
  std::uint64_t sequence = 0;  // A snapshot's term.
  std::uint64_t index = 0;
  std::string path;
};
// Returns them in order. A missing directory has none.
Result<std::vector<EtcdFileName>> ListEtcdFiles(FileSystem& files, const std::string& directory,
                                                const std::string& suffix);

}  // namespace firn::cluster
