// SPDX-License-Identifier: Apache-2.0
#include "server/status/keys_page.h"

#include <gtest/gtest.h>

#include "etcd/rows.h"
#include "format/keyspace_row.h"
#include "server/access/prefix_access.h"

namespace firn::server::keys_page_test {
namespace {

// A user who may read the prefix "a/".
Access AccessOfAnn() {
  etcd::AuthState state;
  state.users["ann"].roles = {"reads-a"};
  state.roles["reads-a"].permissions = {{.key = "a/", .end = "a0"}};
  return {std::make_shared<const etcd::AuthState>(state), 1, "ann"};
}

rpc::HttpRequest RequestFrom(const std::string& address,
                             const std::string& host = "10.0.0.1:7301") {
  return {.headers = {{"host", host}}, .address = address};
}

class KeysPageTest : public testing::Test {
 protected:
  std::string Get() { return page_.Respond(RequestFrom("127.0.0.1")).body; }

  Result<std::vector<AreaSpace>> Measure(const SpaceQuery& query) {
    ++measurements_;
    filtered_ += query.may_read && query.may_read("", "a/b/") && !query.may_read("", "b/") ? 1 : 0;
    clock_.Advance(measuring_time_);
    return std::vector<AreaSpace>{{.prefixes = {{.prefix = "a", .space = {.bytes = 4321}},
                                                {.prefix = "a/secret\xff/", .depth = 2},
                                                {.prefix = "b/secret/"}}}};
  }

  ManualClock clock_;
  AccessLog log_{clock_};
  int measurements_ = 0;
  int filtered_ = 0;
  std::chrono::seconds measuring_time_{0};
  Result<Access> access_ = Access();
  std::vector<LevelInfo> levels_ = {
      {.tables = {{"1.sst", 1, 1, "a/secret1", "b/secret2"},
                  {"2.sst", 1, 1, etcd::KeyRowName("a/secret3"), etcd::ValueRowName("b/secret4")},
                  {"3.sst", 1, 1, etcd::LeaseKeyRowName(1, "a/leased"), etcd::MemberRowName(1)}}}};
  StoreLayout layout_;
  KeysPage page_{{.clock = clock_,
                  .port = {},
                  .is_open = [] { return true; },
                  .levels = [this] { return levels_; },
                  .measure = [this](const SpaceQuery& query) { return Measure(query); },
                  .layout = [this] { return layout_; },
                  .identify = [this](const Credentials&) { return access_; },
                  .log = log_}};
};

TEST_F(KeysPageTest, NamesOnlyWhatTheViewerMayRead) {
  const auto has = [this](const char* text) { return Get().contains(text); };
  EXPECT_TRUE(has("b/secret/") && has("b/secret2") && has("b/secret4") && has("\"a\""));
  EXPECT_FALSE(has("leased"));
  access_ = AccessOfAnn();
  EXPECT_TRUE(has(R"(a/secret\\xff/)") && has("a/secret1") && has("a/secret3"));
  EXPECT_FALSE(has("b/secret") || has("\"a\""));
  access_ = Access(Access::Denial::kNobody);
  EXPECT_TRUE(has("4321"));
  EXPECT_FALSE(has("secret"));
  access_ = Error{ErrorCode::kIo, "unreadable"};
  EXPECT_FALSE(has("secret"));
  EXPECT_EQ(measurements_, 2);
  EXPECT_EQ(filtered_, 1);
}

TEST_F(KeysPageTest, NamesTheKeysOfAKeyspaceOnlyByItsOwnPermissions) {
  layout_.keyspaces = {{1, "orders"}};
  levels_ = {{.tables = {{"1.sst", 1, 1, KeyspaceRowKey("orders"), KeyspacePrefix(1) + "a/order"},
                         {"2.sst", 1, 1, KeyspacePrefix(2), KeyspacePrefix(2) + "a/dropped"}}}};
  EXPECT_NE(Get().find(R"("key":"a/order","keyspace":"orders")"), std::string::npos) << Get();
  EXPECT_EQ(Get().find("dropped"), std::string::npos);
  access_ = AccessOfAnn();
  EXPECT_EQ(Get().find("order"), std::string::npos);
}

TEST_F(KeysPageTest, MeasuresALargeStoreLessOften) {
  measuring_time_ = std::chrono::seconds(1);
  for (int second = 0; second < 200; ++second) {
    Get();
    clock_.Advance(std::chrono::seconds(1));
  }
  EXPECT_EQ(measurements_, 4);
}

bool SeesKeys(const rpc::HttpRequest& request, const PortProtection& port,
              const Access& access = {}) {
  const KeyViewer viewer = ViewerOf(request, access, port);
  const bool sees = MayReadKey(viewer.access, "", "a/1");
  EXPECT_EQ(viewer.obstacle.empty(), sees);
  return sees;
}

TEST(KeyViewer, WithoutUsersMustBeAbleToReachTheClientPort) {
  EXPECT_TRUE(SeesKeys(RequestFrom("10.0.0.9"), {}));
  EXPECT_FALSE(SeesKeys(RequestFrom("10.0.0.9"), {.is_more_exposed = true}));
  rpc::HttpRequest local = RequestFrom("::1", "[::1]:7301");
  EXPECT_TRUE(SeesKeys(local, {.is_more_exposed = true}));
  EXPECT_FALSE(SeesKeys(local, {.is_unix_socket = true}));
  local.headers.emplace_back("x-forwarded-for", "10.0.0.9");
  EXPECT_FALSE(SeesKeys(local, {.is_more_exposed = true}));
}

TEST(KeyViewer, WithoutUsersMustNameTheNode) {
  EXPECT_TRUE(SeesKeys(RequestFrom("127.0.0.1", "localhost:7301"), {}));
  EXPECT_TRUE(SeesKeys(RequestFrom("127.0.0.1", "DB1"), {.host_names = {"db1"}}));
  EXPECT_FALSE(SeesKeys(RequestFrom("127.0.0.1", "127.0.0.1.example:7301"), {}));
  EXPECT_TRUE(SeesKeys(RequestFrom("127.0.0.1", "alias.example"), {}, AccessOfAnn()));
}

TEST(KeyViewer, NeedsACertificateIfClientsDo) {
  rpc::HttpRequest request = RequestFrom("127.0.0.1");
  EXPECT_FALSE(SeesKeys(request, {.requires_certificate = true}));
  EXPECT_FALSE(SeesKeys(request, {.requires_certificate = true}, AccessOfAnn()));
  request.has_certificate = true;
  EXPECT_TRUE(SeesKeys(request, {.requires_certificate = true}));
}

TEST(KeyViewer, IsNotAskedToSendATokenWithoutTheTlsOfTheClientPort) {
  const Access nobody(Access::Denial::kNobody);
  EXPECT_FALSE(ViewerOf(RequestFrom("10.0.0.9"), nobody, {.lacks_tls = true}).takes_token);
  EXPECT_TRUE(ViewerOf(RequestFrom("127.0.0.1"), nobody, {.lacks_tls = true}).takes_token);
  EXPECT_TRUE(ViewerOf(RequestFrom("10.0.0.9"), nobody, {}).takes_token);
}

}  // namespace
}  // namespace firn::server::keys_page_test
