// SPDX-License-Identifier: Apache-2.0
#include "replica/request_inbox.h"

#include <gtest/gtest.h>

#include <thread>

namespace firn::request_inbox_test {
namespace {

TEST(RequestInbox, PublishesAtTheEndOfTheScopeOrWhenClosed) {
  int publications = 0;
  const auto inbox = std::make_shared<RequestInbox>([&](std::uint64_t) { ++publications; });
  DeferralScope scope;
  inbox->Add({});
  inbox->Add({});
  EXPECT_TRUE(inbox->Take().empty());
  scope.RunWork();
  EXPECT_EQ(publications, 1);
  EXPECT_EQ(inbox->Take().size(), 2U);
  inbox->Add({});
  inbox->Close();
  EXPECT_EQ(inbox->Take().size(), 1U);
}

TEST(RequestInbox, YieldsEveryAcceptedReadOnce) {
  RequestInbox inbox([](std::uint64_t) {});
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
}  // namespace firn::request_inbox_test
