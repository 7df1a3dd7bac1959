// SPDX-License-Identifier: Apache-2.0
//
// Tests the client library and the stores against a real server over a socket.
#include "cli/store/stores.h"
#include "client/client.h"
#include "server/server_testing.h"

namespace firn::cli::client_against_server_test {
namespace {

class ClientAgainstServerTest : public server::ServerTest {
 protected:
  ClientAgainstServerTest() {
    config_.limits.page_bytes_max = 4'096;
    Start();
    client_ = client::Client::Make({.endpoints = {server_->addresses().client}}).value();
  }
  static std::string Key(int number) { return "key" + std::to_string(1'000 + number); }

  std::unique_ptr<client::Client> client_;
};

TEST_F(ClientAgainstServerTest, StreamedScanReadsOneSnapshot) {
  for (int i = 0; i < 500; ++i) {
    ASSERT_TRUE(client_->Put(Key(i), std::string(100, 'v')));
  }
  for (const bool reverse : {false, true}) {
    const std::string late = reverse ? "key0000" : "key9999";  // At the far end of the scan.
    v1::ScanRequest request;
    request.set_reverse(reverse);
    client::ScanStream rows = client_->ScanStream(request);
    int count = 0;
    for (auto row = rows.Next().value(); row; row = rows.Next().value()) {
      if (count == 0) {
        ASSERT_TRUE(client_->Put(late, "new"));
      }
      EXPECT_EQ(row->key(), Key(reverse ? 499 - count : count));
      ++count;
    }
    EXPECT_EQ(count, 500);
    EXPECT_EQ(rows.state_changes(), 0U);
    ASSERT_TRUE(client_->Delete(late));
  }
}

TEST_F(ClientAgainstServerTest, AbandonedStreamDoesNotAffectTheServer) {
  for (int i = 0; i < 500; ++i) {
    ASSERT_TRUE(client_->Put(Key(i), std::string(100, 'v')));
  }
  {
    client::ScanStream rows = client_->ScanStream(v1::ScanRequest());
    ASSERT_TRUE(rows.Next().value());
  }
  EXPECT_EQ(client_->Get(Key(7)).value(), std::string(100, 'v'));
  client_.reset();
  server_.reset();
}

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
