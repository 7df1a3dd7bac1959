// SPDX-License-Identifier: Apache-2.0
//
// The destructors of LevelDB's interfaces. Defining them makes the compiler emit the RTTI that
// programs link against. Debian's static library was built without it.
#include <memory>

#include "leveldb/cache.h"
#include "leveldb/comparator.h"
#include "leveldb/db.h"
#include "leveldb/env.h"
#include "leveldb/filter_policy.h"
#include "leveldb/iterator.h"
#include "leveldb/write_batch.h"

namespace leveldb {

Cache::~Cache() = default;
Comparator::~Comparator() = default;
DB::~DB() = default;
Env::~Env() = default;
EnvWrapper::~EnvWrapper() = default;
FileLock::~FileLock() = default;
FilterPolicy::~FilterPolicy() = default;
Logger::~Logger() = default;
RandomAccessFile::~RandomAccessFile() = default;
SequentialFile::~SequentialFile() = default;
Snapshot::~Snapshot() = default;
WritableFile::~WritableFile() = default;
WriteBatch::Handler::~Handler() = default;

// Runs the registered cleanup functions. The first node is stored inline.
Iterator::~Iterator() {
  if (cleanup_head_.IsEmpty()) {
    return;
  }
  cleanup_head_.Run();
  for (std::unique_ptr<CleanupNode> node(cleanup_head_.next); node != nullptr;
       node.reset(node->next)) {
    node->Run();
  }
}

}  // namespace leveldb
