// SPDX-License-Identifier: Apache-2.0
#include "replica/read_inbox.h"

#include <gtest/gtest.h>

#include <thread>

namespace firn::read_inbox_test {
namespace {

TEST(ReadInbox, YieldsEveryAcceptedReadOnce) {
  ReadInbox inbox;
  std::atomic<std::size_t> accepted = 0;
  std::vector<std::jthread> readers(4);
  for (std::jthread& reader : readers) {
    reader = std::jthread([&] {
      for (int i = 0; i < 20'000 && inbox.Add({}); ++i) {
        ++accepted;
      }
    });
  }
  std::size_t taken = 0;
  while (taken < 40'000) {
    taken += inbox.Take().size();
  }
  inbox.Close();
  taken += inbox.Take().size();
  readers.clear();
  EXPECT_EQ(taken, accepted);
  EXPECT_FALSE(inbox.Add({}));
}

}  // namespace
}  // namespace firn::read_inbox_test
