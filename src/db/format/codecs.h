// SPDX-License-Identifier: Apache-2.0
//
// Which codec the blocks of a keyspace have, where that is another than the database's.
// Thread-safe; to ask costs one load where no keyspace has one.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <string_view>

#include "base/mutex.h"
#include "db/format/keyspace.h"
#include "firn/options.h"

namespace firn {

class KeyspaceCodecs {
 public:
  void Set(std::uint32_t number, Compression compression) {
    MutexLock lock(mutex_);
    codecs_[number] = compression;
    has_any_.store(true, std::memory_order_release);
  }
  Compression CodecFor(std::string_view key, Compression otherwise) const {
    if (!has_any_.load(std::memory_order_acquire) || !IsOfKeyspaces(key)) {
      return otherwise;
    }
    MutexLock lock(mutex_);
    const auto found = codecs_.find(NumberOf(key));
    return found == codecs_.end() ? otherwise : found->second;
  }

 private:
  std::atomic<bool> has_any_{false};
  mutable Mutex mutex_;
  std::map<std::uint32_t, Compression> codecs_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
