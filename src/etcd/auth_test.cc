// SPDX-License-Identifier: Apache-2.0
#include "etcd/auth.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "base/random.h"
#include "etcd/command.h"
#include "etcd/rows_testing.h"

namespace firn::etcd::auth_test {
namespace {

class AuthTest : public testing::Test {
 protected:
  using Kind = ChangeAuth::Kind;

  TxnError Change(Kind kind, std::string_view name = {}, std::string_view text = {}) {
    return etcd::Run(ChangeAuth{.kind = kind, .name = name, .text = text}, rows_, state_).value();
  }
  TxnError Grant(std::string_view role, Permission::Kind kind, std::string_view key,
                 std::string_view end = {}) {
    return etcd::Run(ChangeAuth{.kind = Kind::kGrantPermission,
                                .name = role,
                                .keys = {.key = key, .end = end},
                                .permission = kind},
                     rows_, state_)
        .value();
  }
  bool May(std::string_view user, Permission::Kind kind, std::string_view key,
           std::string_view end = {}) {
    const AuthState state = ReadAuth(rows_).value();
    return state.Permits(state.users.find(user)->second, kind, {.key = key, .end = end});
  }

  MemoryRows rows_;
  StoreState state_;
};

TEST_F(AuthTest, CombinesRangesOfSeveralRoles) {
  using enum Permission::Kind;
  EXPECT_EQ(Change(Kind::kAddUser, "ann", "hash"), TxnError::kNone);
  EXPECT_EQ(Change(Kind::kAddRole, "one"), TxnError::kNone);
  EXPECT_EQ(Change(Kind::kAddRole, "two"), TxnError::kNone);
  EXPECT_EQ(Grant("one", kRead, "a", "c"), TxnError::kNone);
  EXPECT_EQ(Grant("two", kBoth, "c", kOpen), TxnError::kNone);
  EXPECT_FALSE(May("ann", kRead, "a"));
  EXPECT_EQ(Change(Kind::kGrantRole, "ann", "one"), TxnError::kNone);
  EXPECT_TRUE(May("ann", kRead, "a"));
  EXPECT_FALSE(May("ann", kWrite, "a"));
  EXPECT_TRUE(May("ann", kRead, "a", "c"));
  EXPECT_FALSE(May("ann", kRead, "a", "d"));
  EXPECT_FALSE(May("ann", kRead, "d", "a"));  // Empty, but starts at a forbidden key.
  EXPECT_EQ(Change(Kind::kGrantRole, "ann", "two"), TxnError::kNone);
  EXPECT_TRUE(May("ann", kRead, "b", kOpen));
  EXPECT_TRUE(May("ann", kWrite, "x"));
  EXPECT_EQ(Change(Kind::kDeleteRole, "two"), TxnError::kNone);
  EXPECT_FALSE(May("ann", kWrite, "x"));
}

TEST(AuthState, PermitsARangeIfItPermitsEachKey) {
  using namespace std::string_literals;
  const std::vector<std::string> bounds = {"",       "\0"s, "\0\0"s, "a", "a\0"s,
                                           "a\0\0"s, "aa",  "b",     "c"};
  const auto has = [](const Permission& range, const std::string& key) {
    return range.end.empty() ? key == range.key
                             : key >= range.key && (range.end == kOpenEnd || key < range.end);
  };
  Random random(1);
  const auto any_range = [&] {
    return Permission{.key = bounds[random.Below(bounds.size())],
                      .end = bounds[random.Below(bounds.size())]};
  };
  for (int round = 0; round < 500; ++round) {
    AuthState state;
    const User& user = state.users["ann"] = {.password_hash = "", .roles = {"r"}};
    const auto& held =
        state.roles["r"].permissions = {any_range(), any_range(), any_range(), any_range()};
    for (int check = 0; check < 20; ++check) {
      const Permission asked = any_range();
      const auto is_missing = [&](const std::string& key) {
        return (key == asked.key || has(asked, key)) &&
               std::ranges::none_of(held, [&](const Permission& each) { return has(each, key); });
      };
      ASSERT_EQ(state.Permits(user, asked.kind, {.key = asked.key, .end = asked.end}),
                std::ranges::none_of(bounds,
                                     [&](const std::string& key) {
                                       return is_missing(key) || is_missing(key + '\0');
                                     }))
          << round;
    }
  }
}

// With a linear check this would run for many minutes.
TEST(AuthState, ChecksManyKeysAgainstManyRoles) {
  AuthState state;
  User& user = state.users["ann"];
  for (int i = 0; i < 50'000; ++i) {
    const std::string& name = user.roles.emplace_back(std::to_string(i));
    state.roles[name].permissions = {{.key = name + "/", .end = name + "0"}};
  }
  for (const std::string& name : user.roles) {
    ASSERT_TRUE(state.Permits(user, Permission::Kind::kRead, {.key = name + "/x"}));
  }
  EXPECT_FALSE(state.Permits(user, Permission::Kind::kWrite, {.key = "1/x"}));
}

TEST_F(AuthTest, RequiresRootWhileEnabled) {
  EXPECT_EQ(Change(Kind::kEnable, {}, "nonce"), TxnError::kNoRootUser);
  EXPECT_EQ(Change(Kind::kAddUser, "root", "hash"), TxnError::kNone);
  EXPECT_EQ(Change(Kind::kEnable, {}, "nonce"), TxnError::kNoRootRole);
  EXPECT_EQ(Change(Kind::kGrantRole, "root", "root"), TxnError::kNone);
  EXPECT_EQ(Change(Kind::kEnable, {}, "nonce"), TxnError::kNone);
  EXPECT_TRUE(May("root", Permission::Kind::kBoth, "a", kOpen));
  EXPECT_EQ(Change(Kind::kDeleteUser, "root"), TxnError::kInvalidAuthChange);
  EXPECT_EQ(Change(Kind::kRevokeRole, "root", "root"), TxnError::kInvalidAuthChange);
  EXPECT_EQ(Change(Kind::kDisable), TxnError::kNone);
  EXPECT_EQ(Change(Kind::kDeleteUser, "root"), TxnError::kNone);
}

TEST_F(AuthTest, RejectsCommandWithStaleAuthRevision) {
  Change(Kind::kAddUser, "root", "hash");
  Change(Kind::kGrantRole, "root", "root");
  Change(Kind::kEnable, {}, "nonce");
  const std::uint64_t revision = state_.auth_revision;
  Txn txn;
  txn.success = {{Put{.key = "a", .value = "1"}}};
  const auto run = [&](std::uint64_t auth_revision) {
    return etcd::Run(Request{.command = txn, .auth_revision = auth_revision},
                     {.rows = rows_, .state = state_})
        .value()
        .error;
  };
  EXPECT_EQ(run(0), TxnError::kAuthChanged);
  EXPECT_EQ(run(revision), TxnError::kNone);
  Change(Kind::kAddRole, "one");
  EXPECT_EQ(run(revision), TxnError::kAuthChanged);
  EXPECT_EQ(state_.revision, 2u);
}

}  // namespace
}  // namespace firn::etcd::auth_test
