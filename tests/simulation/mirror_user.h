// SPDX-License-Identifier: Apache-2.0
// Makes random calls on a handle with a mirror, one at a time, and records what they return. It
// uses the keys of the clients of transactions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/random.h"
#include "db/remote/remote_transaction.h"
#include "firn/database.h"
#include "simulation/mirror_history.h"
#include "simulation/simulated_connection.h"
#include "simulation/stepped_runner.h"

namespace firn::simulation {

class MirrorUser {
 public:
  enum class Role : std::uint8_t { kReader, kAllCalls };

  MirrorUser(Role role, const Database& database, SimulatedConnection& connection,
             MirrorHistory& history, std::size_t handle, std::uint64_t seed);

  // With `is_ending`, starts no new work.
  void Step(bool is_ending);
  bool is_idle() const { return runner_.is_idle(); }

 private:
  // With neither, a read is plain.
  struct Source {
    std::shared_ptr<remote::ReadView> snapshot{};
    remote::RemoteTransaction* transaction = nullptr;
  };

  Task<void> MakeCall();
  Task<void> ReadPlainly();
  Task<void> WritePlainly();
  Task<void> ReadSnapshot();
  Task<void> RunTransaction();
  Task<void> Transact();
  Task<void> RunAttempt(remote::RemoteTransaction& transaction, MirrorRead& read, bool writes);
  Task<void> WriteAndCommit(remote::RemoteTransaction& transaction, const MirrorRead& read);
  Task<void> RunBody(remote::RemoteTransaction& transaction, MirrorRead& read);

  Task<void> ReadSome(const Source& source, MirrorRead& read);
  Task<void> Get(const Source& source, MirrorRead& read);
  Task<void> Scan(const Source& source, MirrorRead& read);
  Task<void> Count(MirrorRead& read);
  // `commit` has not started. It must write `mutations`.
  Task<void> RecordCommit(Task<void> commit, std::vector<Mutation> mutations,
                          std::vector<SeenSpan> reads);

  Span DrawSpan(bool is_range);
  std::vector<Mutation> DrawMutations();
  MirrorRead BeginRead(MirrorRead::Kind kind);
  void EndRead(MirrorRead& read);
  void Record(MirrorRead read);
  DatabaseContext& context() const { return *connection_.link().context; }

  const Role role_;
  const Database& database_;
  const std::shared_ptr<remote::RemoteDatabase> remote_;
  SimulatedConnection& connection_;
  MirrorHistory& history_;
  const std::size_t handle_;
  Random random_;
  std::uint64_t later_refreshes_ = 0;  // Those of the link when the last read began.
  SteppedRunner runner_;
};

}  // namespace firn::simulation
