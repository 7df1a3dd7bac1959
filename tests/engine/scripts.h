// SPDX-License-Identifier: Apache-2.0
//
// Workloads for the crash and fault tests. Each exercises one part of the engine with a few hundred
// operations; `scale` makes it longer.
#pragma once

#include <functional>
#include <ostream>
#include <string>
#include <vector>

#include "engine/script_runner.h"

namespace firn {

struct Script {
  std::string name;
  std::function<void(ScriptRunner& runner, unsigned scale)> run;
  bool wal = true;
  bool is_side_by_side = false;
  Compression compression = Compression::kDense;
  bool depends_on_wal_append = true;  // Otherwise one way is enough.
  Durability durability = Durability::kProcess;

  Options OptionsFor(WalAppend way) const {
    Options options = is_side_by_side ? SideBySideOptions() : SmallOptions();
    options.wal = wal;
    options.durability = durability;
    options.compression = compression;
    options.wal_append = way;
    return options;
  }

  std::vector<WalAppend> Ways() const {
    return wal && depends_on_wal_append ? std::vector{WalAppend::kWrite, WalAppend::kMapped}
                                        : std::vector{WalAppend::kWrite};
  }

  friend void PrintTo(const Script& script, std::ostream* out) { *out << script.name; }
};

inline void WriteSome(ScriptRunner& runner, std::uint64_t count, std::size_t bytes,
                      std::uint64_t keys) {
  for (std::uint64_t i = 0; i < count; ++i) {
    const std::string key = ScriptRunner::Key(runner.random().Below(keys));
    if (runner.random().OneIn(6)) {
      runner.Delete(key, runner.random().OneIn(8));
    } else {
      runner.Put(key, runner.Value(bytes), runner.random().OneIn(8));
    }
  }
}

inline void PutsOfMixedDurability(ScriptRunner& runner, unsigned scale) {
  runner.Open();
  for (unsigned round = 0; round < 3 * scale; ++round) {
    WriteSome(runner, 12, 40, 20);
    runner.Advance(std::chrono::milliseconds(150));
    WriteSome(runner, 3, 40, 20);
    runner.Sync();
    runner.Advance(std::chrono::milliseconds(350));
  }
}

inline void Batches(ScriptRunner& runner, unsigned scale) {
  runner.Open();
  for (unsigned round = 0; round < 12 * scale; ++round) {
    History::Write write;
    const std::string value = runner.Value(60);
    for (std::uint64_t left = 1 + runner.random().Below(40); left > 0; --left) {
      const std::string key = ScriptRunner::Key(runner.random().Below(60));
      write.push_back({key, runner.random().OneIn(5) ? std::nullopt : std::optional(value)});
    }
    runner.Write(std::move(write), round % 4 == 3);
  }
}

inline void Flushes(ScriptRunner& runner, unsigned scale) {
  runner.Open();
  for (unsigned round = 0; round < 2 * scale; ++round) {
    WriteSome(runner, 10, 100, 30);
    runner.Flush();
    WriteSome(runner, 5, 100, 30);
  }
  runner.Flush();
  runner.Flush();  // The memtable is empty.
  WriteSome(runner, 5, 100, 30);
}

inline void Level0Compactions(ScriptRunner& runner, unsigned scale) {
  runner.Open();
  for (unsigned round = 0; round < 4 * scale; ++round) {
    WriteSome(runner, 20, 300, 40);
    runner.Flush();
    runner.Run();
  }
  WriteSome(runner, 5, 100, 40);
}

inline void DeepCompactions(ScriptRunner& runner, unsigned scale) {
  runner.Open();
  for (unsigned round = 0; round < 3 * scale; ++round) {
    WriteSome(runner, 60, 400, 200);
    runner.Flush();
    runner.CompactLevel(0);
    WriteSome(runner, 10, 100, 200);
    runner.CompactLevel(1);
  }
  runner.Compact();
  WriteSome(runner, 5, 100, 200);
}

inline void TrivialMoves(ScriptRunner& runner, unsigned scale) {
  runner.Open();
  for (unsigned round = 0; round < 3 * scale; ++round) {
    for (std::uint64_t i = 0; i < 10; ++i) {
      runner.Put(ScriptRunner::Key(round * 100 + i), runner.Value(200), i == 7);
    }
    runner.Flush();
    runner.CompactLevel(0);
    runner.CompactLevel(1);
  }
}

// Boundary keys of 600 bytes make each edit about a kilobyte. Rolling over at 8 KiB instead of 1
// MiB gives the same crash points with faster clones.
inline void ManifestRollOver(ScriptRunner& runner, unsigned scale) {
  runner.engine().set_manifest_bytes_max(8 << 10);
  runner.Open();
  for (unsigned round = 0; round < 8 * scale; ++round) {
    runner.Put(ScriptRunner::Key(round % 3) + std::string(600, 'k'), runner.Value(20));
    runner.Put("z" + ScriptRunner::Key(round % 2) + std::string(600, 'k'), runner.Value(20));
    runner.Flush();
    if (round % 4 == 3) {
      runner.Run();
    }
  }
}

// The manifest rolls over whenever it has doubled, beginning with the first flush. Roll-overs thus
// make up much of a short script, and the fault tests reach them before they begin to sample.
inline void EarlyRollOvers(ScriptRunner& runner, unsigned scale) {
  runner.engine().set_manifest_bytes_max(1);
  runner.Open();
  for (unsigned round = 0; round < scale; ++round) {
    for (int flush = 0; flush < 2; ++flush) {
      WriteSome(runner, 3, 40, 4);
      runner.Flush();
    }
    runner.Compact();
    WriteSome(runner, 2, 40, 4);
    runner.KillAndReopen();
    WriteSome(runner, 2, 40, 4);
    runner.Sync();
  }
}

inline void Checkpoints(ScriptRunner& runner, unsigned scale) {
  runner.Open();
  for (unsigned round = 0; round < 2 * scale; ++round) {
    WriteSome(runner, 20, 200, 40);
    runner.Checkpoint("/copy" + std::to_string(round));
    WriteSome(runner, 10, 200, 40);
  }
}

inline void OpeningAgain(ScriptRunner& runner, unsigned scale) {
  runner.Open();
  for (unsigned round = 0; round < 2 * scale; ++round) {
    WriteSome(runner, 50, 400, 60);
    runner.KillAndReopen();
    WriteSome(runner, 10, 100, 60);
    runner.Reopen();
    runner.Run();
  }
}

inline void Closing(ScriptRunner& runner, unsigned scale) {
  for (unsigned round = 0; round < 3 * scale; ++round) {
    runner.Open();
    WriteSome(runner, 25, 300, 40);
    runner.Close();
  }
  runner.Open();
}

// Segments accumulate across opens, and are deleted once their writes are flushed.
inline void OpeningForLittle(ScriptRunner& runner, unsigned scale) {
  for (unsigned round = 0; round < scale; ++round) {
    for (unsigned turn = 0; turn < 6; ++turn) {
      runner.Open();
      WriteSome(runner, 2, 100, 60);
      runner.Close();
    }
    runner.Open();
    runner.Flush();
    runner.KillAndReopen();
    runner.Reopen();
    WriteSome(runner, 2, 100, 60);
    runner.Close();
  }
  runner.Open();
}

inline void NoLogButAppliedIndexes(ScriptRunner& runner, unsigned scale) {
  runner.Open();
  for (unsigned round = 0; round < 3 * scale; ++round) {
    WriteSome(runner, 60, 300, 50);
    runner.Run();
    runner.Flush();
    WriteSome(runner, 10, 300, 50);
    runner.Reopen();
  }
}

// Deletes ranges within a memtable, across levels, and over whole tables, which are dropped.
inline void DeletedRanges(ScriptRunner& runner, unsigned scale) {
  runner.Open();
  for (unsigned round = 0; round < 4 * scale; ++round) {
    WriteSome(runner, 40, 300, 200);
    const std::uint64_t first = runner.random().Below(200);
    const std::uint64_t keys = round % 2 == 0 ? 100 : 1 + runner.random().Below(20);
    History::Write write = {
        {ScriptRunner::Key(first), std::nullopt, ScriptRunner::Key(first + keys)}};
    write.push_back({ScriptRunner::Key(first + keys / 2), runner.Value(50)});
    runner.Write(std::move(write), round % 3 == 2);
    runner.Run();
    WriteSome(runner, 5, 100, 200);
    if (round % 4 == 1) {
      runner.KillAndReopen();
    } else if (round % 4 == 3) {
      runner.Flush();
      runner.Compact();
    }
  }
}

// Blob files are written, lose their last reference, and are rewritten without their garbage.
inline void BlobFiles(ScriptRunner& runner, unsigned scale) {
  runner.Open();
  for (unsigned round = 0; round < 3 * scale; ++round) {
    WriteSome(runner, 14, 700, 16);
    runner.Flush();
    runner.Advance(std::chrono::milliseconds(400));
    runner.Run();
    if (round % 3 == 1) {
      runner.Checkpoint("/copy" + std::to_string(round));
      runner.KillAndReopen();
    }
  }
  WriteSome(runner, 6, 700, 16);
  runner.Compact();
}

// Large bulk loads keep their sequence or take a new one, and writes follow them in the log.
inline void BulkLoads(ScriptRunner& runner, unsigned scale) {
  runner.Open();
  for (unsigned round = 0; round < 2 * scale; ++round) {
    WriteSome(runner, 4, 100, 60);
    History::Content rows;
    for (std::uint64_t key = round; key < round + 50; ++key) {
      rows[ScriptRunner::Key(key)] = runner.Value(key % 10 == 0 ? 700 : 400);
    }
    runner.Load(rows, round % 2 == 0);
    WriteSome(runner, 4, 100, 60);
    if (round % 2 == 0) {
      runner.KillAndReopen();
    }
  }
}

// Compactions are split, and run beside each other and beside flushes. See SideBySideOptions.
inline void SideBySide(ScriptRunner& runner, unsigned scale) {
  runner.Open();
  for (unsigned round = 0; round < 5 * scale; ++round) {
    History::Write write;
    for (int i = 0; i < 40; ++i) {
      write.push_back({ScriptRunner::Key(runner.random().Below(400)),
                       runner.random().OneIn(8) ? std::nullopt : std::optional(runner.Value(300))});
    }
    runner.Write(std::move(write), round % 2 == 0);
    runner.Flush();
    if (round % 5 != 1) {
      runner.Run();
    }
  }
  runner.Compact();
}

// A flushed table settles and takes its smaller separated values back, and its blob file settles.
// Dense tables are then compacted with new ones, before and after a kill.
inline void DenseTables(ScriptRunner& runner, unsigned scale) {
  runner.UseDenseTables();
  runner.Open();
  for (unsigned round = 0; round < 2 * scale; ++round) {
    History::Write write;
    for (std::size_t i = 0; i < 30; ++i) {
      const std::size_t bytes = i % 3 == 0 ? 2'100 : i % 10 == 1 ? 900 : 250;
      write.push_back({ScriptRunner::Key(2 * i + runner.random().Below(2)), runner.Value(bytes)});
    }
    runner.Write(std::move(write), round % 2 == 0);
    WriteSome(runner, 3, 100, 60);
    runner.Flush();
    if (round % 2 == 0) {
      runner.Advance(std::chrono::milliseconds(400));
      runner.Run();
      runner.KillAndReopen();
    }
  }
  runner.Compact();
}

// Small records settle, and are compacted with puts and deletes after a kill.
inline void PackedPages(ScriptRunner& runner, unsigned scale) {
  runner.UsePackedPages();
  runner.Open();
  for (unsigned round = 0; round < 2 * scale; ++round) {
    History::Write write;
    for (std::size_t i = 0; i < 100; ++i) {
      write.push_back({ScriptRunner::Key(2 * i + runner.random().Below(2)),
                       std::to_string(runner.random().Below(100'000))});
    }
    runner.Write(std::move(write), round % 2 == 0);
    runner.Delete(ScriptRunner::Key(runner.random().Below(200)));
    runner.Flush();
    if (round % 2 == 0) {
      runner.Advance(std::chrono::milliseconds(400));
      runner.Run();
      runner.KillAndReopen();
    }
  }
  runner.Compact();
}

// Adds meet bare, padded and missing integers and other values, in memtables and in tables.
inline void Counters(ScriptRunner& runner, unsigned scale) {
  runner.Open();
  for (unsigned round = 0; round < 2 * scale; ++round) {
    runner.Write(
        {{"bare", "7"}, {"padded", " +100\n"}, {"text", "9.90"}, {"missing", std::nullopt}});
    if (round % 2 == 0) {
      runner.Flush();
    }
    runner.Add({"bare", "text"}, 1, true);
    runner.Add({"padded", "missing"}, 5);
    runner.Add({"bare", "padded"}, -3, true);
    runner.KillAndReopen();
    runner.Add({"missing"}, 2);
    runner.Compact();
    runner.Add({"bare", "padded", "missing"}, 11);
  }
}

// Lone and joined writes fill memtables, and nothing else syncs them.
inline void DefaultDurability(ScriptRunner& runner, unsigned scale) {
  runner.Open();
  for (unsigned round = 0; round < 3 * scale; ++round) {
    WriteSome(runner, 3, 300, 20);
    History::Write puts;
    for (int i = 0; i < 24; ++i) {
      puts.push_back({ScriptRunner::Key(runner.random().Below(20)), runner.Value(400)});
    }
    runner.PutTogether(std::move(puts));
    runner.Add({"count"}, 1);
    round % 3 == 1 ? runner.KillAndReopen() : runner.Run();
  }
}

// Each step makes the next tick, open or close write SUPER.
inline void ClockSteps(ScriptRunner& runner, unsigned scale) {
  runner.UseLifetimes();
  runner.Open();
  for (unsigned round = 0; round < 4 * scale; ++round) {
    WriteSome(runner, 12, 40, 20);
    runner.engine().SetWallClockError(std::chrono::days(round % 2 == 0 ? 365 : 0));
    WriteSome(runner, 3, 40, 20);
    switch (round % 4) {
      case 0: runner.Flush(); break;
      case 1: runner.KillAndReopen(); break;
      case 2: runner.Advance(std::chrono::milliseconds(400)); break;
      default: runner.Reopen();
    }
    runner.Run();
  }
  runner.Compact();
}

inline std::vector<Script> AllScripts() {
  return {
      {"PutsOfMixedDurability", PutsOfMixedDurability},
      {"Batches", Batches},
      {"Flushes", Flushes},
      {"Level0Compactions", Level0Compactions},
      {"DeepCompactions", DeepCompactions},
      {"TrivialMoves", TrivialMoves},
      {"ManifestRollOver", ManifestRollOver},
      {"Checkpoints", Checkpoints},
      {"OpeningAgain", OpeningAgain},
      {"Closing", Closing},
      {"OpeningForLittle", OpeningForLittle},
      {"DeletedRanges", DeletedRanges},
      {"BlobFiles", BlobFiles},
      {"BulkLoads", BulkLoads},
      {.name = "SideBySide", .run = SideBySide, .is_side_by_side = true},
      {.name = "DenseTables", .run = DenseTables, .depends_on_wal_append = false},
      {.name = "PackedPages", .run = PackedPages, .depends_on_wal_append = false},
      {.name = "ZstdDictionaries",
       .run = DenseTables,
       .compression = Compression::kZstd,
       .depends_on_wal_append = false},
      {"NoLogButAppliedIndexes", NoLogButAppliedIndexes, false},
      {.name = "DefaultDurability", .run = DefaultDurability, .durability = Options().durability},
      {.name = "ClockSteps", .run = ClockSteps, .depends_on_wal_append = false},
      {.name = "Counters", .run = Counters, .depends_on_wal_append = false},
      {.name = "EarlyRollOvers", .run = EarlyRollOvers, .depends_on_wal_append = false},
      {.name = "EarlyRollOversWithoutWal", .run = EarlyRollOvers, .wal = false}};
}

}  // namespace firn
