// SPDX-License-Identifier: Apache-2.0
//
// One job of measure.py: firn-bench-archive JOB DIRECTORY URL NUMBER [LOCAL_BYTES [KEY_FILE]]. With
// the URL
// "-" there is no archive. Prints one line "name value" for each figure.
#include <unistd.h>

#include <cstdio>
#include <thread>

#include "archive/directory_meter.h"
#include "archive/table_meter.h"
#include "firn/archive.h"
#include "firn/encryption.h"
#include "firn/s3.h"
#include "keys.h"
#include "stats.h"
#include "system.h"

namespace firn::bench {
namespace {

using namespace std::chrono_literals;

constexpr std::string_view kClockKey = "clock";  // Holds the time of the latest writes.
constexpr auto kArchiveTimeout = 30min;
const Options kUnsynced{.durability = Durability::kProcess};

struct ArchiveJob {
  std::string directory;
  std::string url;
  std::uint64_t number;  // Entries, unless the job says otherwise.
  std::uint64_t local_bytes;
  std::string key_file;

  std::shared_ptr<ObjectStore> Store() const {
    std::shared_ptr<ObjectStore> store = OpenObjectStore(url).value();
    return key_file.empty() ? store
                            : OpenEncryptedStore(store, ReadArchiveKey(key_file).value()).value();
  }
  Database Open() const {
    return url == "-" ? Database::Open(directory, kUnsynced).value() : OpenWith(Store());
  }
  Database OpenWith(const std::shared_ptr<ObjectStore>& store) const {
    return Database::Open(
               directory, kUnsynced, {},
               {.store = store, .local_bytes_max = local_bytes, .close_timeout = kArchiveTimeout})
        .value();
  }
};

EntryMaker IncompressibleEntries(const EntryFormat& format = {}) {
  std::string pool(16 << 20, '\0');
  FillWithHash(1, pool);
  return EntryMaker(format, std::move(pool));
}

double MicrosEach(std::uint64_t count, const auto& operation) {
  const auto start = SteadyClock::now();
  for (std::uint64_t i = 0; i < count; ++i) {
    operation(i);
  }
  return Divide(Micros(SteadyClock::now() - start), count);
}

double TimePuts(Database& database, std::uint64_t entries) {
  EntryMaker maker({});
  KeySequence keys({.order = KeyOrder::kShuffled, .entries = entries});
  return MicrosEach(entries, [&](std::uint64_t i) {
    database.Put(maker.Key(keys.Next()), maker.Value(i)).value();
  });
}

double TimeGets(const Database& database, const KeyPlan& plan) {
  EntryMaker maker({}, {});
  KeySequence keys(plan);
  return MicrosEach(plan.count, [&](std::uint64_t) {
    if (!database.Get(maker.Key(keys.Next())).value()) {
      throw std::runtime_error("a key is missing");
    }
  });
}

// Puts each entry once, in random order, and reads at random right afterwards.
Figures PutAndGet(const ArchiveJob& job) {
  Database database = job.Open();
  if (job.url != "-") {
    // The proof at the start would notice a bucket that discards.
    database.SyncArchive(kArchiveTimeout).value();
  }
  Figures figures{{"put_us", TimePuts(database, job.number)}};
  figures["put_cpu_us"] = Divide(OwnCpuSeconds() * 1e6, job.number);
  if (job.url != "-") {
    const ArchiveStatus status = database.GetArchiveStatus().value();
    figures["lag_after_puts_s"] = Seconds(status.lag).count();
    figures["uploaded_bytes_each"] = Divide(status.bytes_uploaded, job.number);
  }
  KeyPlan gets{.order = KeyOrder::kUniform, .entries = job.number, .count = job.number / 10};
  figures["get_after_puts_us"] = TimeGets(database, gets);
  if (job.url != "-") {
    database.SyncArchive(kArchiveTimeout).value();
  }
  ++gets.seed;
  figures["get_us"] = TimeGets(database, gets);
  return figures;
}

// Overwrites `number` random keys a second, or at full speed if that is 0, until it is killed.
[[noreturn]] Figures WriteForEver(const ArchiveJob& job) {
  constexpr std::uint64_t kKeys = 1'000'000;
  const std::uint64_t burst = job.number == 0 ? 1000 : job.number / 1000 + 1;
  Database database = job.Open();
  std::puts("writing");
  std::fflush(stdout);
  EntryMaker maker({});
  Random random(1);
  const auto start = SteadyClock::now();
  for (std::uint64_t i = 0;; ++i) {
    database.Put(maker.Key(random.Below(kKeys)), maker.Value(i)).value();
    if (i % burst == 0) {
      const auto now = SteadyClock::now().time_since_epoch();
      database.Put(kClockKey, std::to_string(Seconds(now).count())).value();
      std::this_thread::sleep_until(start + Seconds(job.number == 0 ? 0 : Divide(i, job.number)));
    }
  }
}

// The time of the newest write in the archive.
Figures ReadNewest(const ArchiveJob& job) {
  const Database database = OpenArchiveAt(job.Store(), {}, job.directory).value();
  return {{"clock_s", std::stod(database.Get(kClockKey).value().value())}};
}

// Loads incompressible entries in order, archives them, and overwrites one in a hundred at random,
// so that several levels overlap.
Figures FillArchive(const ArchiveJob& job) {
  EntryMaker maker = IncompressibleEntries();
  Database database = Database::Open(job.directory, {.wal = false}).value();
  for (std::uint64_t i = 0; i < job.number; ++i) {
    database.Put(maker.Key(i), maker.Value(i)).value();
  }
  database.Close().value();
  database = job.Open();
  database.SyncArchive(kArchiveTimeout).value();
  Random random(1);
  for (std::uint64_t i = 0; i < job.number / 100; ++i) {
    database.Put(maker.Key(random.Below(job.number)), maker.Value(i)).value();
  }
  database.Flush().value();
  database.SyncArchive(kArchiveTimeout).value();
  const auto start = SteadyClock::now();
  while (database.GetArchiveStatus()->local_bytes > job.local_bytes && SecondsSince(start) < 60) {
    std::this_thread::sleep_for(100ms);
  }
  const ArchiveStatus status = database.GetArchiveStatus().value();
  database.Close().value();
  return {{"local_gb", Divide(status.local_bytes, 1e9)},
          {"cold_gb", Divide(status.cold_bytes, 1e9)}};
}

// Counts the requests of gets, and then fills the caches to find the peak memory.
Figures ReadCold(const ArchiveJob& job) {
  constexpr std::uint64_t kGets = 200;
  constexpr std::uint64_t kMisses = 10'000;
  const Database database = job.Open();
  const auto requests = [&] { return database.GetArchiveStatus()->read_requests; };
  Figures figures;
  const auto count = [&](const std::string& name, std::uint64_t gets, const auto& run) {
    const std::uint64_t before = requests();
    figures[name + "_us"] = run();
    figures[name + "_requests"] = Divide(requests() - before, gets);
  };
  const KeyPlan gets{.order = KeyOrder::kUniform, .entries = job.number, .count = kGets};
  std::uint64_t most = 0;
  count("cold_get", kGets, [&] {
    EntryMaker maker({}, {});
    KeySequence keys(gets);
    return MicrosEach(kGets, [&](std::uint64_t) {
      const std::uint64_t before = requests();
      Require(database.Get(maker.Key(keys.Next())).value().has_value(), "a key is missing");
      most = std::max(most, requests() - before);
    });
  });
  figures["cold_get_requests_max"] = static_cast<double>(most);
  count("hot_get", kGets, [&] { return TimeGets(database, gets); });
  count("miss", kMisses, [&] {
    EntryMaker maker({}, {});
    Random random(2);
    return MicrosEach(kMisses, [&](std::uint64_t) {
      Require(!database.Get(maker.MissingKey(random.Below(job.number))).value(), "a key is extra");
    });
  });
  const std::uint64_t scanned = std::min<std::uint64_t>(job.number, 5'000'000);
  count("scan_entry", scanned, [&] {
    Iterator entries = database.NewIterator();
    entries.SeekToFirst();
    const double micros = MicrosEach(scanned, [&](std::uint64_t) { entries.Next(); });
    entries.status().value();
    return micros;
  });
  figures["local_gb"] = Divide(database.GetArchiveStatus()->local_bytes, 1e9);
  figures["rss_peak_mib"] = ReadUsage(::getpid()).rss_peak_mib;
  return figures;
}

// The directory is empty.
Figures TimeFirstGet(const ArchiveJob& job) {
  const auto start = SteadyClock::now();
  const Database database = job.Open();
  TimeGets(database, {.order = KeyOrder::kUniform, .entries = job.number});
  const double seconds = SecondsSince(start);
  const ArchiveStatus status = database.GetArchiveStatus().value();
  return {{"first_get_s", seconds},
          {"requests", static_cast<double>(status.read_requests + status.write_requests)},
          {"downloaded_mb", Divide(status.bytes_downloaded, 1e6)}};
}

// Loads incompressible entries of 1,000 bytes in order, and overwrites eight times as many at
// random. The first quarter is not counted, since a fresh tree owes no compactions. Nor is the log.
Figures CountTransfers(const ArchiveJob& job) {
  EntryMaker maker = IncompressibleEntries({.value_bytes = 984});
  const auto meter = std::make_shared<TableMeter>(job.Store());
  Database database = job.OpenWith(meter);
  const DirectoryMeter disk(job.directory);
  for (std::uint64_t i = 0; i < job.number; ++i) {
    database.Put(maker.Key(i), maker.Value(i)).value();
  }
  Random random(1);
  for (std::uint64_t i = 0; i < 2 * job.number; ++i) {
    database.Put(maker.Key(random.Below(job.number)), maker.Value(i)).value();
  }
  const auto await_compactions = [&database] {
    while (database.GetStatistics().compactions_pending > 0) {
      std::this_thread::sleep_for(100ms);
    }
  };
  await_compactions();
  database.SyncArchive(kArchiveTimeout).value();
  meter->Reset();
  const std::uint64_t entry_bytes = maker.Key(0).size() + maker.Value(0).size();
  const std::uint64_t puts = 6 * job.number;
  std::uint64_t tree_bytes = 0;
  for (std::uint64_t i = 0; i < puts; ++i) {
    database.Put(maker.Key(random.Below(job.number)), maker.Value(i)).value();
    if (i % 10'000 == 0) {
      const ArchiveStatus status = database.GetArchiveStatus().value();
      tree_bytes = std::max(tree_bytes, status.local_bytes + status.cold_bytes);
    }
  }
  await_compactions();
  database.Close().value();
  return {{"uploaded_each", Divide(meter->uploaded(), puts * entry_bytes)},
          {"downloaded_each", Divide(meter->downloaded(), puts * entry_bytes)},
          {"tables_peak_each", Divide(tree_bytes, job.number * entry_bytes)},
          {"local_peak_gb", Divide(disk.peak_bytes(), 1e9)}};
}

int RunArchiveJob(const Strings& words) {
  const std::map<std::string, Figures (*)(const ArchiveJob&)> jobs = {
      {"put-and-get", PutAndGet},   {"write", WriteForEver}, {"newest", ReadNewest},
      {"fill", FillArchive},        {"cold", ReadCold},      {"first-get", TimeFirstGet},
      {"transfers", CountTransfers}};
  Require<UsageError>(words.size() >= 4 && jobs.contains(words[0]), "run it through measure.py");
  const ArchiveJob job{words[1], words[2], std::stoull(words[3]),
                       words.size() > 4 ? std::stoull(words[4]) : 0,
                       words.size() > 5 ? words[5] : ""};
  for (const auto& [name, value] : jobs.at(words[0])(job)) {
    std::printf("%s %f\n", name.c_str(), value);
  }
  return 0;
}

}  // namespace
}  // namespace firn::bench

int main(int argc, char** argv) {
  return firn::bench::RunMain("firn-bench-archive", firn::bench::RunArchiveJob, argc, argv);
}
