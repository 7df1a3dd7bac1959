// SPDX-License-Identifier: Apache-2.0
//
// The contract of firn/object_store.h as tests. One source of a test program includes this, and
// instantiates ObjectStoreConformance for its stores.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <cstring>
#include <functional>
#include <memory>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "archive/stores/archive_marks.h"
#include "archive/stores/objects.h"
#include "archive/stores/objects_testing.h"
#include "firn/object_store.h"

namespace firn {

struct StoreUnderTest {
  std::string name;
  std::function<std::shared_ptr<ObjectStore>()> open_empty;

  friend void PrintTo(const StoreUnderTest& store, std::ostream* out) { *out << store.name; }
};

class ObjectStoreConformance : public testing::TestWithParam<StoreUnderTest> {
 protected:
  static constexpr ObjectStore::Overwrite kIfAbsent = ObjectStore::Overwrite::kNo;

  const std::shared_ptr<ObjectStore> owner_ = GetParam().open_empty();
  ObjectStore& store_ = *owner_;
};

TEST_P(ObjectStoreConformance, StartsEmpty) {
  EXPECT_TRUE(ListAll(store_, "").value().empty());
  EXPECT_TRUE(ListAll(store_, "log/").value().empty());
  EXPECT_EQ(FailureOf(store_.Delete("log/1")), std::nullopt);
  const Error missing = GetAll(store_, "log/1").error();
  EXPECT_EQ(missing.code, ErrorCode::kNotFound);
  EXPECT_NE(missing.context.find(LocationOf(store_) + "/log/1"), std::string::npos)
      << missing.context;
  EXPECT_EQ(FailureOf(store_.Get("log/1", 0, 0)), ErrorCode::kNotFound);
}

TEST_P(ObjectStoreConformance, ReturnsEveryRange) {
  constexpr std::uint64_t kToEnd = ObjectStore::kToEnd;
  for (const std::string bytes : {"", "0123456789"}) {
    PutBytes(store_, "a/b/c", bytes).value();
    for (const std::uint64_t offset : {0UL, 3UL, 9UL, 10UL, 11UL, kToEnd}) {
      for (const std::uint64_t length : {0UL, 1UL, 7UL, 100UL, kToEnd - 1, kToEnd}) {
        EXPECT_EQ(store_.Get("a/b/c", offset, length).value(),
                  bytes.substr(std::min(offset, bytes.size()), length))
            << offset << "+" << length;
      }
    }
  }
}

TEST_P(ObjectStoreConformance, StoresLargeObjects) {
  const std::string bytes = RandomContent(1, (11 << 20) + 17);
  PutBytes(store_, "large", bytes, kIfAbsent).value();
  EXPECT_EQ(FailureOf(PutBytes(store_, "large", bytes.substr(1), kIfAbsent)),
            ErrorCode::kAlreadyExists);
  EXPECT_TRUE(GetAll(store_, "large").value() == bytes);
  EXPECT_EQ(store_.Get("large", (5 << 20) - 2, 4).value(), bytes.substr((5 << 20) - 2, 4));
  EXPECT_EQ(ListAll(store_, "").value().at(0).bytes, bytes.size());
}

TEST_P(ObjectStoreConformance, OverwritesOnlyIfAsked) {
  PutBytes(store_, "m/1", "first", kIfAbsent).value();
  EXPECT_EQ(FailureOf(PutBytes(store_, "m/1", "second", kIfAbsent)), ErrorCode::kAlreadyExists);
  EXPECT_EQ(GetAll(store_, "m/1").value(), "first");
  PutBytes(store_, "m/1", "third").value();
  EXPECT_EQ(GetAll(store_, "m/1").value(), "third");
  store_.Delete("m/1").value();
  EXPECT_EQ(FailureOf(GetAll(store_, "m/1")), ErrorCode::kNotFound);
  PutBytes(store_, "m/1", "fourth", kIfAbsent).value();
}

TEST_P(ObjectStoreConformance, TreatsAFolderAsNoObject) {
  PutBytes(store_, "a/b", "bytes").value();
  EXPECT_EQ(FailureOf(GetAll(store_, "a")), ErrorCode::kNotFound);
  EXPECT_EQ(FailureOf(GetAll(store_, "a/b/c")), ErrorCode::kNotFound);
  EXPECT_TRUE(ListAll(store_, "a/b/").value().empty());
  EXPECT_EQ(FailureOf(store_.Delete("a")), std::nullopt);
  EXPECT_EQ(GetAll(store_, "a/b").value(), "bytes");
}

TEST_P(ObjectStoreConformance, ContinuesAListingAfterEachName) {
  const std::vector<std::string> names = {"log/1/1", "log/1/2", "log/10/1", "log/2", "log/3/a.b"};
  for (const std::string& name : names) {
    PutBytes(store_, name, "").value();
  }
  PutBytes(store_, "log0", "").value();
  for (const std::string prefix : {"log/", "log/1/"}) {
    std::vector<std::string> expected;
    std::ranges::copy_if(names, std::back_inserter(expected),
                         [&](const std::string& name) { return name.starts_with(prefix); });
    std::string after;
    for (const std::string& name : expected) {
      EXPECT_EQ(NamesOf(store_.List(prefix, after, 1).value()), std::vector{name}) << prefix;
      after = name;
    }
    EXPECT_TRUE(store_.List(prefix, after, 1).value().empty()) << prefix;
  }
}

// The folder "a" sorts as "a/": after "a", "a-b" and "a.b".
TEST_P(ObjectStoreConformance, SortsFoldersAmongNamesThatStartAlike) {
  const std::vector<std::string> names = {"A",     "a-b",   "a.b/c", "a/0", "a/b-c",
                                          "a/b/c", "a/b/d", "a0",    "a_b", "b/a"};
  for (const std::string& name : names) {
    PutBytes(store_, name, name).value();
  }
  for (const ObjectInfo& object : ListAll(store_, "").value()) {
    EXPECT_EQ(object.bytes, object.name.size());
  }
  for (const std::string prefix : {"", "a", "a/", "a/b", "a/b/c", "c"}) {
    for (const std::string after : {"", "a", "a-b", "a/", "a/b", "a/b/c", "a0", "z"}) {
      for (const std::size_t limit : {0UL, 2UL, 100UL}) {
        std::vector<std::string> expected;
        std::ranges::copy_if(names, std::back_inserter(expected), [&](const std::string& name) {
          return name.starts_with(prefix) && name > after && expected.size() < limit;
        });
        EXPECT_EQ(NamesOf(store_.List(prefix, after, limit).value()), expected)
            << "prefix " << prefix << ", after " << after << ", limit " << limit;
      }
    }
  }
}

TEST_P(ObjectStoreConformance, RefusesInvalidNames) {
  for (const char* name : {"", "/a", "a/", "a//b", "../a", "a/./b", "a b", "a?b", "~drafts/1"}) {
    EXPECT_EQ(FailureOf(PutBytes(store_, name, "x")), ErrorCode::kInvalidArgument) << name;
    EXPECT_EQ(FailureOf(GetAll(store_, name)), ErrorCode::kInvalidArgument) << name;
    EXPECT_EQ(FailureOf(store_.Delete(name)), ErrorCode::kInvalidArgument) << name;
  }
  EXPECT_TRUE(ListAll(store_, "../").value().empty());
}

TEST_P(ObjectStoreConformance, ReturnsTheErrorOfTheContentAndStoresNothing) {
  const Error damage{ErrorCode::kCorruption, "table 7 is damaged"};
  for (const std::uint64_t size : {10UL, 11UL << 20}) {
    const auto read = [&](std::uint64_t offset, std::span<char> out) {
      std::memset(out.data(), 0, out.size());
      return offset + out.size() == size ? damage : Result<void>();
    };
    EXPECT_EQ(store_.Put("t", {size, read}, kIfAbsent).error(), damage);
    EXPECT_TRUE(ListAll(store_, "").value().empty());
  }
}

TEST_P(ObjectStoreConformance, LetsOneOfConcurrentConditionalPutsWin) {
  for (const std::string name : {"m/1", "m/2", "m/3"}) {
    std::atomic<int> winners = 0;
    std::atomic<int> winner = 0;
    RunInThreads(8, [&](int thread) {
      const Result<void> put = PutBytes(store_, name, std::to_string(thread), kIfAbsent);
      if (put) {
        ++winners;
        winner = thread;
      } else {
        EXPECT_EQ(put.error().code, ErrorCode::kAlreadyExists) << put.error().context;
      }
    });
    EXPECT_EQ(winners, 1);
    EXPECT_EQ(GetAll(store_, name).value(), std::to_string(winner));
  }
}

TEST_P(ObjectStoreConformance, ShowsWholeObjectsToConcurrentReaders) {
  constexpr std::size_t kBytes = 100'000;
  PutBytes(store_, "x", std::string(kBytes, 'a')).value();
  RunInThreads(4, [&](int thread) {
    for (int round = 0; round < 5; ++round) {
      PutBytes(store_, "x", std::string(kBytes, static_cast<char>('a' + thread))).value();
      const std::string bytes = GetAll(store_, "x").value();
      EXPECT_TRUE(bytes == std::string(kBytes, bytes.at(0)));
    }
  });
}

}  // namespace firn
