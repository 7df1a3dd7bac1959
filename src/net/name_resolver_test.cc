// SPDX-License-Identifier: Apache-2.0
#include "net/name_resolver.h"

#include <gtest/gtest.h>

#include <future>

#include "net/name_resolver_testing.h"

namespace firn::net::name_resolver_test {
namespace {

struct Query {
  Query(NameResolver& resolver, const std::string& host)
      : request(resolver, host, [this](const NameResolver::Addresses& addresses) {
          count.set_value(addresses ? addresses->size() : 0);
        }) {}

  std::size_t Await() { return count.get_future().get(); }

  std::promise<std::size_t> count;
  NameResolver::Request request;
};

TEST(NameResolver, AHangingNameDelaysNoOther) {
  TestResolver names;
  names.Hang("slow");
  Query slow(names.resolver(), "slow");
  names.AwaitLookups("slow");
  EXPECT_EQ(Query(names.resolver(), "fast").Await(), 1u);
  names.Release();
  EXPECT_EQ(slow.Await(), 1u);
}

TEST(NameResolver, RetriesShareOneLookupAndCancelWithoutWaiting) {
  TestResolver names;
  names.Hang("slow");
  for (int retry = 0; retry < 1000; ++retry) {
    const NameResolver::Request cancelled(names.resolver(), "slow",
                                          [](const auto&) { ADD_FAILURE(); });
  }
  Query last(names.resolver(), "slow");
  names.Release();
  EXPECT_EQ(last.Await(), 1u);
  EXPECT_EQ(names.AwaitLookups("slow"), 1);
}

TEST(NameResolver, AsksAgainForALaterRequest) {
  TestResolver names;
  Query(names.resolver(), "moving").Await();
  Query(names.resolver(), "moving").Await();
  EXPECT_EQ(names.AwaitLookups("moving"), 2);
}

}  // namespace
}  // namespace firn::net::name_resolver_test
