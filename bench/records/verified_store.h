// SPDX-License-Identifier: Apache-2.0
//
// An engine that holds a record set, and whose every read is verified. A wrong result throws.
// Thread-safe, if each record is updated by only one thread.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <cstring>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/hash.h"
#include "base/printable.h"
#include "engines.h"
#include "record_set.h"

namespace firn::bench {

class VerifiedStore {
 public:
  VerifiedStore(const RecordSet& set, std::unique_ptr<Engine> engine)
      : set_(set), engine_(std::move(engine)), versions_(set.size()) {}

  Engine& engine() { return *engine_; }

  void Get(std::size_t record) {
    Verifier verifier(set_, record, versions_[record].load(std::memory_order_acquire));
    engine_->Visit(set_[record].key, verifier);
    verifier.ExpectEntries(1);
  }
  void Scan(std::size_t first, std::size_t entries) {
    Verifier verifier(set_, first, 0);
    engine_->VisitFrom(set_[first].key, entries, verifier);
    verifier.ExpectEntries(std::min(entries, set_.size() - first));
  }
  // Writes the record's value, followed by a version number.
  void Update(std::size_t record) {
    thread_local std::string value;
    const std::uint32_t version = versions_[record].load(std::memory_order_relaxed) + 1;
    value.assign(set_[record].value)
        .append(reinterpret_cast<const char*>(&version), sizeof version);
    engine_->Put(set_[record].key, value, /*sync=*/false);
    versions_[record].store(version, std::memory_order_release);
  }
  // Writes the record's value under a key that directly follows its own. Skips a record whose
  // successor extends its key by a zero byte, because the new key might not sort between the two.
  void Insert(std::size_t record, std::uint64_t number) {
    while (record + 1 < set_.size() && ExtendsByZeroByte(set_[record + 1].key, set_[record].key)) {
      ++record;
    }
    engine_->Put(set_[record].key + '\0' + std::to_string(number), set_[record].value,
                 /*sync=*/false);
  }

 private:
  static bool ExtendsByZeroByte(std::string_view key, std::string_view prefix) {
    return key.starts_with(prefix) && key.substr(prefix.size()).starts_with('\0');
  }

  class Verifier final : public Visitor {
   public:
    Verifier(const RecordSet& set, std::size_t first, std::uint32_t version_min)
        : set_(set), next_(first), version_min_(version_min) {}

    void OnEntry(std::string_view key, std::string_view value) override {
      // A get passes the key that it was given, which needs no comparison.
      if (next_ < set_.size() && (key.data() == set_[next_].key.data() || key == set_[next_].key)) {
        ++next_;
      } else if (entries_ == 0 || !ExtendsByZeroByte(key, set_[next_ - 1].key)) {
        throw std::runtime_error("unexpected key " + Printable(key));
      }
      ++entries_;
      const Record& record = set_[next_ - 1];
      std::uint32_t version = 0;
      if (value.size() == record.value.size() + sizeof version) {
        std::memcpy(&version, value.data() + record.value.size(), sizeof version);
        value.remove_suffix(sizeof version);
      }
      if (Hash64(value) != record.value_hash || version < version_min_) {
        throw std::runtime_error("wrong or stale value of " + Printable(record.key));
      }
    }
    void ExpectEntries(std::size_t entries) const {
      if (entries_ < entries) {
        throw std::runtime_error("missing key " + Printable(set_[next_].key));
      }
    }

   private:
    const RecordSet& set_;
    std::size_t next_;
    const std::uint32_t version_min_;
    std::size_t entries_ = 0;
  };

  const RecordSet& set_;
  const std::unique_ptr<Engine> engine_;
  std::vector<std::atomic<std::uint32_t>> versions_;  // The last acknowledged update, by record.
};

}  // namespace firn::bench
