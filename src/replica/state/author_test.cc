// SPDX-License-Identifier: Apache-2.0
// How the state machine enforces command authors and session ownership.
#include <gtest/gtest.h>

#include "replica/state/state_machine_testing.h"

namespace firn::author_test {
namespace {

// Authentication is enabled, and the cluster level supports authors.
class UsersTest : public StateMachineTest {
 protected:
  UsersTest() {
    ApplyOne(WriteOf(raise_));
    for (const etcd::ChangeAuth& change : EnablingUsers()) {
      Change(change);
    }
  }

  void Change(const etcd::ChangeAuth& change) {
    const std::string command = etcd::Encode(change, auth_revision());
    ApplyOne({.kind = Command::Kind::kEtcd, .operations = command});
  }
  std::uint64_t auth_revision() { return replica_.machine().state().etcd.auth_revision; }
  // Adds the author, as an up-to-date member would.
  Command By(std::string_view user, Command command) {
    command.author = {.user = user, .auth_revision = auth_revision()};
    return command;
  }
  Outcome::Code CodeOf(const Command& command, std::uint64_t elapsed_ms = 0) {
    return ApplyOne(command, elapsed_ms).code;
  }
  std::uint64_t OpenSessionOf(std::string_view user) {
    return ApplyOne(By(user, {.kind = Command::Kind::kOpenSession})).revision;
  }
  static Command CloseOf(std::uint64_t session) {
    return {.kind = Command::Kind::kCloseSession, .tag = {session, 0}};
  }
  void Restart() {
    replica_.engine().Flush().value();
    Random random(1);
    replica_.Crash({}, random);
  }

  const std::string raise_ = EncodeClusterLevel(kClusterLevel);
  const std::string a_ = PutOf("k", "a");
  const std::string b_ = PutOf("k", "b");
};

TEST_F(UsersTest, AppliesAWriteOnlyAtItsAuthRevision) {
  const std::uint64_t session = OpenSessionOf("ann");
  const Command write = By("ann", WriteOf(a_, {session, 1}));
  Change({.kind = etcd::ChangeAuth::Kind::kAddUser, .name = "bob", .text = "hash"});
  const std::uint64_t before = replica_.machine().state().index.value;
  const Outcome refused = ApplyOne(write);
  EXPECT_EQ(refused,
            (Outcome{.code = Outcome::Code::kAuthChanged, .revision = log_.revision(0) - 1}));
  EXPECT_EQ(replica_.machine().state().index.value, before + 1);
  EXPECT_EQ(Get("k"), std::nullopt);
  EXPECT_EQ(CodeOf(By("ann", WriteOf(a_, {session, 1}))), Outcome::Code::kApplied)
      << "no session remembers that it was refused";
  EXPECT_EQ(Get("k"), "a");
}

TEST_F(UsersTest, CommandsSeeEarlierAuthChangesInTheirEntry) {
  const std::string change = etcd::Encode(
      etcd::ChangeAuth{.kind = etcd::ChangeAuth::Kind::kAddUser, .name = "bob", .text = "hash"},
      auth_revision());
  const std::vector<Outcome> outcomes =
      replica_.Apply(log_.Group({By("ann", WriteOf(a_)),
                                 {.kind = Command::Kind::kEtcd, .operations = change},
                                 By("ann", WriteOf(b_))}));
  EXPECT_EQ(outcomes.at(0).code, Outcome::Code::kApplied);
  EXPECT_EQ(outcomes.at(2).code, Outcome::Code::kAuthChanged);
  EXPECT_EQ(Get("k"), "a");
}

TEST_F(UsersTest, RejectsCommandsWithoutAnAuthorWhileAuthIsEnabled) {
  EXPECT_EQ(CodeOf(WriteOf(a_)), Outcome::Code::kAuthChanged);
  EXPECT_EQ(CodeOf({.kind = Command::Kind::kOpenSession}), Outcome::Code::kAuthChanged);
  Restart();
  EXPECT_EQ(CodeOf(WriteOf(a_)), Outcome::Code::kAuthChanged) << "the level is a row of the store";
  Change({.kind = etcd::ChangeAuth::Kind::kDisable});
  EXPECT_EQ(CodeOf(WriteOf(a_)), Outcome::Code::kApplied);
}

TEST_F(UsersTest, ASessionIsUnknownToUsersWhoDoNotOwnIt) {
  const std::uint64_t session = OpenSessionOf("ann");
  const Outcome written = ApplyOne(By("ann", WriteOf(a_, {session, 1})));
  const auto check = [&] {
    EXPECT_EQ(CodeOf(By("bob", WriteOf(b_, {session, 1}))), Outcome::Code::kUnknownSession);
    EXPECT_EQ(CodeOf(By("bob", WriteOf(b_, {session, 2}))), Outcome::Code::kUnknownSession);
    EXPECT_EQ(CodeOf(By("bob", CloseOf(session))), Outcome::Code::kUnknownSession);
    EXPECT_EQ(ApplyOne(By("ann", WriteOf(b_, {session, 1}))), written);
  };
  check();
  Restart();
  check();
  // The session's row is rewritten after a minute.
  std::uint64_t sequence = 1;
  for (std::uint64_t ms = 0; ms <= SessionTable::kUseGranuleMs; ms += kElapsedMax) {
    ApplyOne(By("ann", WriteOf(a_, {session, ++sequence})), kElapsedMax);
  }
  Restart();
  check();
  EXPECT_EQ(Get("k"), "a");
  EXPECT_EQ(CodeOf(By("ann", CloseOf(session))), Outcome::Code::kApplied);
}

TEST_F(UsersTest, UnownedSessionBelongsToItsFirstWriter) {
  Change({.kind = etcd::ChangeAuth::Kind::kDisable});
  const std::uint64_t session = OpenSession();
  const Outcome written = ApplyOne(WriteOf(a_, {session, 1}));
  Change({.kind = etcd::ChangeAuth::Kind::kEnable, .text = "secret"});
  EXPECT_EQ(ApplyOne(By("ann", WriteOf(a_, {session, 1}))), written);
  EXPECT_EQ(CodeOf(By("ann", WriteOf(a_, {session, 2}))), Outcome::Code::kApplied);
  Restart();
  EXPECT_EQ(CodeOf(By("bob", WriteOf(b_, {session, 3}))), Outcome::Code::kUnknownSession);
  EXPECT_EQ(CodeOf(By("ann", WriteOf(b_, {session, 3}))), Outcome::Code::kApplied);
  Change({.kind = etcd::ChangeAuth::Kind::kDisable});
  EXPECT_EQ(CodeOf(WriteOf(a_, {session, 4})), Outcome::Code::kApplied)
      << "owners count only while users are enabled";
}

TEST_F(StateMachineTest, OlderMembersCanWriteWithoutAnAuthor) {
  for (const etcd::ChangeAuth& change : EnablingUsers()) {
    const std::string command = etcd::Encode(change, replica_.machine().state().etcd.auth_revision);
    ApplyOne({.kind = Command::Kind::kEtcd, .operations = command});
  }
  const std::string a = PutOf("k", "a");
  EXPECT_EQ(ApplyOne(WriteOf(a, {OpenSession(), 1})).code, Outcome::Code::kApplied);
}

}  // namespace
}  // namespace firn::author_test
