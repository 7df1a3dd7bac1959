// SPDX-License-Identifier: Apache-2.0
//
// The promise about data: what any release stored opens whole in every later one, and goes on from
// there.
#include <gtest/gtest.h>

#include <cstdlib>
#include <string>
#include <vector>

#include "compat/sample.h"
#include "compat/sample_of_kinds.h"
#include "compat/sample_of_merges.h"
#include "env/testing/temporary_directory.h"

namespace firn::compat {
namespace {

// One line for each version of a format, and its archive beside this file.
constexpr const char* kStored[] = {
    "engine-5de2ecf",
};

void Unpack(const std::string& name, const std::string& directory) {
  const std::string command = "cd '" + directory + "' && '" FIRN_CMAKE "' -E tar xf '" +
                              FIRN_TEST_SOURCE_DIR "/" + name + ".tar.xz'";
  ASSERT_EQ(std::system(command.c_str()), 0) << command;
}

Entries Everything(const Database& database) {
  Entries entries;
  ScanRange range = database.Scan();
  for (auto [key, value] : range) {
    entries.emplace(key, value);
  }
  range.status().value();
  return entries;
}

// By scan and by get, with a message that names one key instead of printing thousands.
void ExpectHolds(const Database& database, const Entries& expected) {
  const Entries entries = Everything(database);
  EXPECT_EQ(entries.size(), expected.size());
  for (const auto& [key, value] : expected) {
    const auto found = entries.find(key);
    ASSERT_TRUE(found != entries.end()) << "no scan finds " << key;
    ASSERT_TRUE(found->second == value) << "a scan gives another value of " << key;
    ASSERT_TRUE(database.Get(key).value() == value) << "a get gives another value of " << key;
  }
}

// Writes over what is there, once in the log and once merged with all older tables.
void GoOn(const std::string& directory, Entries expected) {
  for (const bool merged : {false, true}) {
    Database database = Database::Open(directory).value();
    ExpectHolds(database, expected);
    const std::string now = merged ? "merged" : "written";
    database.Put("last", now).value();
    database.Put("new/" + now, now).value();
    database.Delete(SampleKey(merged ? 2 : 4)).value();
    expected["last"] = expected["new/" + now] = now;
    expected.erase(SampleKey(merged ? 2 : 4));
    if (merged) {
      database.CompactRange().value();
      database.Verify().value();
    }
    ExpectHolds(database, expected);
    database.Close().value();
  }
  ExpectHolds(Database::Open(directory).value(), expected);
}

class Stored : public testing::TestWithParam<const char*> {};

TEST_P(Stored, OpensWholeAndGoesOn) {
  const TemporaryDirectory directory;
  ASSERT_NO_FATAL_FAILURE(Unpack(GetParam(), directory.path()));
  ExpectHolds(Database::Open(directory.path(), {.read_only = true}).value(), Sample());
  GoOn(directory.path(), Sample());
}

INSTANTIATE_TEST_SUITE_P(Archives, Stored, testing::ValuesIn(kStored), [](const auto& stored) {
  std::string name = stored.param;
  name.replace(name.find('-'), 1, "_");
  return name;
});

void ExpectHoldsKinds(const std::string& directory) {
  for (const bool merged : {false, true}) {
    Database database = Database::Open(directory).value();
    if (merged) {
      database.CompactRange().value();
    }
    ExpectHolds(database, SampleOfKinds());
    ExpectHolds(database.Keyspace("users").value(), SampleOfUsers());
    EXPECT_EQ(database.Keyspaces().value(), std::vector<std::string>{"users"});
    database.Verify().value();
  }
}

TEST(StoredKinds, OpenWholeAndAreMerged) {
  const TemporaryDirectory directory;
  ASSERT_NO_FATAL_FAILURE(Unpack("kinds-1fe4e26", directory.path()));
  ExpectHoldsKinds(directory.path());
}

TEST(StoredKinds, AreWrittenTheSameToday) {
  const TemporaryDirectory directory;
  {
    Database database = Database::Open(directory.path(), {.auto_compaction = false}).value();
    WriteKinds(database).value();
  }
  ExpectHoldsKinds(directory.path());
}

TEST(StoredMerges, OpenWholeAndAreFolded) {
  const TemporaryDirectory directory;
  ASSERT_NO_FATAL_FAILURE(Unpack("merges-9b99730", directory.path()));
  Database database = OpenWithMerges(directory.path());
  ExpectHolds(database, SampleOfMerges());
  database.CompactRange().value();
  ExpectHolds(database, SampleOfMerges());
  database.Verify().value();
}

TEST(StoredToday, HoldsTheSameSample) {
  const TemporaryDirectory directory;
  {
    Database database = Database::Open(directory.path(), {.auto_compaction = false}).value();
    WriteSample(database).value();
    EXPECT_FALSE(database.Levels().at(0).tables.empty());
    EXPECT_FALSE(database.Levels().at(1).tables.empty());
  }
  GoOn(directory.path(), Sample());
}

}  // namespace
}  // namespace firn::compat
