// SPDX-License-Identifier: Apache-2.0
#include "simulation/users.h"

#include <array>
#include <memory>

#include "etcd/command.h"
#include "replica/state/historical_reader.h"
#include "wal/operations.h"

namespace firn::simulation {
namespace {

using Kind = etcd::ChangeAuth::Kind;

constexpr std::string_view kUser = "ann";
constexpr std::string_view kRole = "writers";
constexpr std::string_view kKey = "guarded";

constexpr std::array kPreparation = {
    etcd::ChangeAuth{.kind = Kind::kAddUser, .name = etcd::kRootName, .text = "a hash"},
    etcd::ChangeAuth{.kind = Kind::kGrantRole, .name = etcd::kRootName, .text = etcd::kRootName},
    etcd::ChangeAuth{.kind = Kind::kAddRole, .name = kRole},
    etcd::ChangeAuth{.kind = Kind::kGrantPermission,
                     .name = kRole,
                     .keys = {.key = kKey},
                     .permission = etcd::Permission::Kind::kWrite},
    etcd::ChangeAuth{.kind = Kind::kAddUser, .name = kUser, .text = "a hash"},
    etcd::ChangeAuth{.kind = Kind::kGrantRole, .name = kUser, .text = kRole},
    etcd::ChangeAuth{.kind = Kind::kEnable, .text = "a secret"},
};

bool MayWrite(TestReplica& node) {
  if (!node.replica().is_auth_enabled()) {
    return true;
  }
  const std::shared_ptr<Engine> engine = node.replica().engine();
  const Result<etcd::AuthState> read =
      etcd::ReadAuth(HistoricalReader(engine, engine->TakeSnapshot()));
  if (!read && node.Explains(read.error())) {
    return false;
  }
  const etcd::AuthState& state = read.value();
  const auto user = state.users.find(kUser);
  return user != state.users.end() &&
         state.Permits(user->second, etcd::Permission::Kind::kWrite, {.key = kKey});
}

}  // namespace

Author AuthorAt(TestReplica& node, std::string_view user) {
  const etcd::StoreState state = node.replica().etcd().state;
  return state.auth_enabled ? Author{.user = user, .auth_revision = state.auth_revision} : Author();
}

void Users::Step(bool is_ending) {
  if (is_ending) {
    return;
  }
  if (!is_changing_ && (changes_ < kPreparation.size() || random_.OneIn(40))) {
    Administer();
  }
  if (!is_writing_ && random_.OneIn(3)) {
    Write();
  }
}

TestReplica* Users::AnyNode() {
  TestReplica& node = cluster_.node(1 + random_.Below(cluster_.size()));
  return node.is_up() ? &node : nullptr;
}

void Users::Administer() {
  TestReplica* node = AnyNode();
  if (node == nullptr) {
    return;
  }
  if (changes_ < kPreparation.size()) {
    Change(*node, kPreparation.at(changes_));
  } else {
    Change(
        *node,
        {.kind = has_role_ ? Kind::kRevokeRole : Kind::kGrantRole, .name = kUser, .text = kRole});
  }
}

void Users::Change(TestReplica& node, const etcd::ChangeAuth& change) {
  revocation_ = change.kind == Kind::kGrantRole ? 0 : revocation_;
  const auto command = std::make_shared<const std::string>(
      etcd::Encode(change, node.machine().state().etcd.auth_revision));
  is_changing_ = true;
  node.replica().Submit({.kind = Command::Kind::kEtcd, .operations = *command}, true,
                        [this, command, change](const CommandReply& reply) {
                          is_changing_ = false;
                          if (reply.status == CommandStatus::kDone &&
                              etcd::DecodeResult(reply.outcome.details).value().error !=
                                  etcd::TxnError::kAuthChanged) {
                            NoteChanged(change);
                          }
                        });
}

// Any other rejection means that an earlier attempt succeeded.
void Users::NoteChanged(const etcd::ChangeAuth& change) {
  ++changes_;
  has_role_ = change.kind != Kind::kRevokeRole;
  revocation_ = has_role_ ? 0 : changes_;
}

void Users::Write() {
  TestReplica* node = AnyNode();
  if (node == nullptr || !MayWrite(*node)) {
    return;
  }
  const auto operations = std::make_shared<std::string>();
  EncodePut(*operations, kKey, std::to_string(++values_));
  const std::size_t revocation = revocation_;
  is_writing_ = true;
  node->replica().Submit({.operations = *operations, .author = AuthorAt(*node, kUser)}, true,
                         [=, this](const CommandReply& reply) {
                           static_cast<void>(operations);
                           is_writing_ = false;
                           const bool is_applied = reply.status == CommandStatus::kDone &&
                                                   reply.outcome.code == Outcome::Code::kApplied;
                           if (is_applied && revocation != 0 && revocation == revocation_) {
                             violation_("a user wrote after his role had been revoked");
                           }
                         });
}

}  // namespace firn::simulation
