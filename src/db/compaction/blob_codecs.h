// SPDX-License-Identifier: Apache-2.0
//
// Finds the separated values that are stored with another codec than their keyspace has now. A blob
// file has no keys, so the references that a compaction keeps tell which chunks belong to which
// keyspace.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "base/strong_id.h"
#include "db/compaction/plan.h"
#include "db/version/table_file.h"
#include "firn/options.h"
#include "firn/result.h"
#include "format/entry.h"
#include "format/keyspace.h"

namespace firn {

// Thread-safe.
class BlobCodecs {
 public:
  BlobCodecs(const KeyspaceCodecs& codecs, Compression otherwise)
      : codecs_(codecs), otherwise_(otherwise) {}

  void NoteReference(const Entry& reference);
  // Returns the noted chunks of the file that need another codec. The chunks of one keyspace were
  // written together, so it reads only a sample of them.
  Result<std::vector<ChunkSpan>> FindOutdated(const TableFile& blob_file);

 private:
  const KeyspaceCodecs& codecs_;
  const Compression otherwise_;
  Mutex mutex_;
  // By file and by the first key of the keyspace. Ordinals are in key order, so spans are disjoint.
  std::map<BlobFileId, std::map<std::string, ChunkSpan>> spans_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
