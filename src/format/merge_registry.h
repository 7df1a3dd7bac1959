// SPDX-License-Identifier: Apache-2.0
//
// Maps stored keys to the program's merge operators. Thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string_view>
#include <utility>

#include "base/mutex.h"
#include "firn/options.h"
#include "format/keyspace.h"

namespace firn {

class MergeRegistry {
 public:
  // Returns null if there is no function at all.
  static std::shared_ptr<MergeRegistry> Create(const MergeFunction& fallback,
                                               const MergeOperators& by_name) {
    return fallback || !by_name.empty() ? std::make_shared<MergeRegistry>(fallback, by_name)
                                        : nullptr;
  }
  MergeRegistry(MergeFunction fallback, MergeOperators by_name)
      : fallback_{.merge = std::move(fallback)}, by_name_(std::move(by_name)) {}

  // Keys carry the number of their keyspace, operators its name. Until the two are bound the
  // keyspace has no operator, so a flush during recovery leaves its operands alone.
  void BindKeyspace(std::uint32_t number, std::string_view name) {
    MutexLock lock(mutex_);
    by_number_[number] = FindByName(name);
  }

  // Returns null if the key's keyspace has none.
  const MergeOperator* FindOperator(std::string_view stored_key) const {
    if (by_name_.empty() || !IsKeyspaceKey(stored_key)) {
      return FindByName("");
    }
    MutexLock lock(mutex_);
    const auto found = by_number_.find(NumberOf(stored_key));
    return found == by_number_.end() ? nullptr : found->second;
  }

 private:
  const MergeOperator* FindByName(std::string_view name) const {
    const auto found = by_name_.find(name);
    const MergeOperator& chosen = found == by_name_.end() ? fallback_ : found->second;
    return chosen.merge ? &chosen : nullptr;
  }

  const MergeOperator fallback_;
  const MergeOperators by_name_;
  mutable Mutex mutex_;
  std::map<std::uint32_t, const MergeOperator*> by_number_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
