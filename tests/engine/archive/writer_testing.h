// SPDX-License-Identifier: Apache-2.0
//
// A writer with a model of its data, and the notices of its archive.
#pragma once

#include <cstdint>
#include <string>

#include "db/database_handle.h"
#include "engine/archive/archive_testing.h"

namespace firn::archive_testing {

class WriterFixture : public ::testing::Test {
 protected:
  WriterFixture() {
    machine_.options.auto_compaction = false;
    machine_.setup.pace = {.base_interval = 2s, .mark_interval = 10s, .proof_interval = 60s};
    machine_.setup.notify = [this](const ArchiveNotice& notice) { said_ += notice.text + "\n"; };
  }

  void Start() {
    const auto engine = OpenArchivedEngine(machine_.environment(), kTestDirectory, machine_.options,
                                           machine_.CurrentSetup())
                            .value();
    engine_ = engine.get();
    machine_.database = DatabaseOf(engine);
    machine_.database.SyncArchive(1min).value();
  }
  void Write(TestArchive& machine, std::size_t bytes = 100) {
    const std::string key = KeyOf(++writes_);
    machine.database.Put(key, model_[key] = NoiseOf(writes_, bytes)).value();
    machine.Run(1s);
  }
  // Each table also gets a base. A write in the log follows.
  void WriteTables(int count, std::size_t bytes = 400) {
    for (; count > 0; --count) {
      Write(machine_, bytes);
      machine_.database.Flush().value();
      machine_.Run(3s);
    }
    Write(machine_);
  }
  void ExpectArchived(TestArchive& machine) {
    ASSERT_FALSE(machine.Status().error) << machine.Status().error->Describe();
    EXPECT_EQ(machine.Status().lag, 0ms);
    const Result<Content> restored = machine.Restore();
    ASSERT_ARCHIVE_OK(restored);
    EXPECT_TRUE(*restored == model_);
    EXPECT_TRUE(ContentOf(machine.database).value() == model_);
  }

  ArchiveHealth Health() const { return ArchiveHealthOf(*engine_).value(); }
  ArchiveManifest Newest() const {
    ArchiveStore archive(machine_.store->Clone());
    return *ReadNewestManifest(archive).value();
  }
  FaultyObjectStore& store() const { return *machine_.store; }
  bool HasSaid(const std::string& text) const { return said_.find(text) != std::string::npos; }

  std::string said_;
  TestArchive machine_;
  Engine* engine_ = nullptr;  // The engine that the last Start has opened.
  Content model_;
  std::uint64_t writes_ = 0;
};

}  // namespace firn::archive_testing
