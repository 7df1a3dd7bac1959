// SPDX-License-Identifier: Apache-2.0
//
// Tests the stores against a real server over a socket.
#include "cli/store/stores.h"
#include "client/client.h"
#include "server/server_testing.h"

namespace firn::cli::client_against_server_test {
namespace {

using enum PutOutcome;

class StoreAgainstServerTest : public server::ServerTest {
 protected:
  using Outcomes = std::vector<PutOutcome>;

  StoreAgainstServerTest() {
    config_.etcd_listen = "127.0.0.1:0";
    Start();
    Put("first", "waits for the election");
  }

  std::unique_ptr<Store> OpenEtcd() const {
    return NewEtcdStore(EtcdConnection::Open({}, server_->addresses().etcd).value());
  }

  static void ExpectGuardedPuts(Store& store) {
    const std::string_view keys[] = {"a", "b", "c"};
    const GuardedPut creates[] = {{"a", "1"}, {"c", "1"}};
    ASSERT_EQ(store.PutEach(creates).value(), (Outcomes{kApplied, kApplied}));
    const StoredValues seen = store.GetEach(keys).value();
    ASSERT_TRUE(seen[0] && !seen[1] && seen[2]);

    const StoreEntry meanwhile[] = {{"a", "2"}, {"b", "2"}};
    ASSERT_TRUE(store.Write(meanwhile));
    const GuardedPut puts[] = {{.key = "a", .value = "3", .revision = seen[0]->revision},
                               {.key = "b", .value = "3"},
                               {.key = "c", .value = "3", .revision = seen[2]->revision}};
    EXPECT_EQ(store.PutEach(puts).value(), (Outcomes{kKeyChanged, kKeyChanged, kApplied}));
    const StoredValues now = store.GetEach(keys).value();
    EXPECT_EQ(now[0].value().value + now[1].value().value + now[2].value().value, "223");
  }
};

TEST_F(StoreAgainstServerTest, GuardedPutsKeepAWriteThatTheyHaveNotSeen) {
  const auto client = client::Client::Make({.endpoints = {server_->addresses().client}}).value();
  const std::unique_ptr<Store> store = NewFirnStore(*client, {});
  ExpectGuardedPuts(*store);
  ASSERT_TRUE(store->CreateKeyspace("named", {}));
  ExpectGuardedPuts(*store);
  ExpectGuardedPuts(*OpenEtcd());
}

TEST_F(StoreAgainstServerTest, APutThatEtcdRefusesDoesNotStopTheOthers) {
  const std::string large(std::size_t{1'600} << 10, 'v');
  const GuardedPut puts[] = {
      {"a", "1"}, {.key = "b", .value = "1", .lease = 7}, {"c", large}, {"d", "1"}};
  EXPECT_EQ(OpenEtcd()->PutEach(puts).value(),
            (Outcomes{kApplied, kLeaseEnded, kTooLarge, kApplied}));
}

}  // namespace
}  // namespace firn::cli::client_against_server_test
