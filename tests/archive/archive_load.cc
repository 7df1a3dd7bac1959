// SPDX-License-Identifier: Apache-2.0
//
// The client of outage_test.py: archive_load DIRECTORY URL SEED. Writes and reads a database with
// an archive, and answers each line of its input with one of status. At the end of the input, it
// compares restores with its model. Aborts at the first difference.
#include <poll.h>

#include <cstdio>
#include <filesystem>
#include <iostream>
#include <map>
#include <string>

#include "base/check.h"
#include "base/random.h"
#include "firn/archive.h"
#include "firn/s3.h"

namespace firn {
namespace {

using namespace std::chrono_literals;

std::uint64_t DigestOf(std::string_view key, std::string_view value) {
  return std::hash<std::string>()(std::string(key).append("=").append(value));
}

std::uint64_t DigestOf(const Database& database) {
  std::uint64_t digest = 0;
  ScanRange entries = database.Scan();
  for (const auto [key, value] : entries) {
    digest ^= DigestOf(key, value);
  }
  entries.status().value();
  return digest;
}

class ArchiveLoad {
 public:
  ArchiveLoad(std::string directory, const std::string& url, std::uint64_t seed)
      : directory_(std::move(directory)), store_(OpenObjectStore(url).value()), random_(seed) {
    // Small limits make many flushes, compactions and cold tables.
    database_ = Database::Open(directory_ + "/live",
                               {.memory_budget_bytes = 4 << 20,
                                .memtable_bytes = 256 << 10,
                                .durability = Durability::kProcess},
                               {}, {.store = store_, .interval = 100ms, .local_bytes_max = 1 << 20})
                    .value();
    digests_[database_.TakeSnapshot().sequence()] = 0;
  }

  void WriteBatchOfEntries() {
    WriteBatch batch;
    for (std::uint64_t left = 1 + random_.Below(20); left > 0; --left) {
      const std::string key = RandomKey();
      if (const auto old = model_.extract(key)) {
        digest_ ^= DigestOf(key, old.mapped());
      }
      if (random_.OneIn(8)) {
        batch.Delete(key);
        continue;
      }
      std::string& value = model_[key];
      for (std::uint64_t words = random_.OneIn(500) ? 2000 : 20; words > 0; --words) {
        value += std::to_string(random_.Next());
      }
      batch.Put(key, value);
      digest_ ^= DigestOf(key, value);
    }
    database_.Write(batch).value();
    digests_[database_.TakeSnapshot().sequence()] = digest_;
  }

  // A cold key may be unavailable, but never wrong or missing.
  void CheckGet() {
    const std::string key = RandomKey();
    const Result<std::optional<std::string>> value = database_.Get(key);
    if (!value) {
      FIRN_CHECK(value.error().code == ErrorCode::kUnavailable, value.error().Describe());
      return;
    }
    FIRN_CHECK(model_.contains(key) ? *value == model_.at(key) : !*value, key);
  }

  void PrintStatus() const {
    const ArchiveStatus status = database_.GetArchiveStatus().value();
    FIRN_CHECK(!status.is_stopped && status.gaps == 0);
    std::cout << R"({"written": )" << digests_.rbegin()->first << R"(, "archived": )"
              << status.archived_sequence << R"(, "cold_bytes": )" << status.cold_bytes
              << R"(, "is_failing": )" << status.error.has_value() << "}\n"
              << std::flush;
  }

  void CheckRestores() {
    constexpr int kRestores = 12;
    database_.SyncArchive(5min).value();
    FIRN_CHECK(DigestOf(database_) == digest_);
    database_.Close().value();
    for (const Error& damage : VerifyArchive(store_).value().damage) {
      FIRN_CHECK(false, damage.Describe());
    }
    const std::vector<ArchiveSpan> spans = ListArchive(store_).value();
    const std::uint64_t newest = digests_.rbegin()->first;
    FIRN_CHECK(spans.size() == 1 && spans[0].last.sequence == newest, spans.size());
    const ArchivePoint first = spans[0].first;
    const auto period = static_cast<std::uint64_t>((spans[0].last.time - first.time).count());
    FIRN_CHECK(Restore({}) == newest);
    for (int i = 0; i < kRestores; ++i) {
      const std::uint64_t sequence =
          digests_.lower_bound(first.sequence + random_.Below(newest - first.sequence))->first;
      FIRN_CHECK(Restore({.sequence = sequence}) == sequence, sequence);
      Restore({.time = first.time + std::chrono::milliseconds(random_.Below(period))});
    }
  }

 private:
  std::string RandomKey() { return "key" + std::to_string(random_.Below(20'000)); }

  std::uint64_t Restore(const Moment& moment) const {
    const std::string copy = directory_ + "/restored";
    const std::uint64_t sequence = RestoreArchive(store_, copy, moment).value().sequence;
    FIRN_CHECK(digests_.contains(sequence), sequence);
    FIRN_CHECK(DigestOf(Database::Open(copy).value()) == digests_.at(sequence), sequence);
    std::filesystem::remove_all(copy);
    return sequence;
  }

  const std::string directory_;
  const std::shared_ptr<ObjectStore> store_;
  Random random_;
  Database database_;
  std::map<std::string, std::string> model_;
  std::uint64_t digest_ = 0;
  std::map<std::uint64_t, std::uint64_t> digests_;  // After each batch, by its last sequence.
};

}  // namespace
}  // namespace firn

int main(int count, char** arguments) try {
  FIRN_CHECK(count == 4);
  firn::ArchiveLoad load(arguments[1], arguments[2], std::stoull(arguments[3]));
  for (std::uint64_t round = 1;; ++round) {
    load.WriteBatchOfEntries();
    if (round % 64 == 0) {  // During an outage, a cold get takes seconds to fail.
      load.CheckGet();
    }
    if (pollfd input{0, POLLIN, 0}; ::poll(&input, 1, /*timeout=*/2) > 0) {
      if (std::string line; !std::getline(std::cin, line)) {
        break;
      }
      load.PrintStatus();
    }
  }
  load.CheckRestores();
  return 0;
} catch (const std::exception& error) {
  std::cerr << "archive_load: " << error.what() << "\n";
  return 1;
}
