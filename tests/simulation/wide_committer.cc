// SPDX-License-Identifier: Apache-2.0
#include "simulation/wide_committer.h"

#include "replica/types/database_commands.h"
#include "simulation/users.h"

namespace firn::simulation {
namespace {

// The revisions run ahead by less than an entry's. Those of all other commands thus still identify
// their entries, on which Workload relies.
constexpr std::uint64_t kWideMutations = 66'000;

}  // namespace

WideCommitter::WideCommitter(DatabaseContext& context, std::uint64_t seed)
    : context_(context), random_(seed) {
  const Mutation deletion{.kind = Mutation::Kind::kDelete,
                          .span = Span::Key(kDefaultKeyspace, "~")};
  commit_ = Encode(CommitCommand{.mutations = std::vector(kWideMutations, deletion)});
}

void WideCommitter::Step(bool is_ending) {
  if (is_ending || is_waiting_ || commits_left_ == 0 || !random_.OneIn(300)) {
    return;
  }
  TestReplica* node = context_.DrawNode(random_);
  if (node == nullptr) {
    return;
  }
  is_waiting_ = true;
  const std::uint64_t before = node->replica().OpenView().revision();
  const Command command{
      .kind = Command::Kind::kCommit, .operations = commit_, .author = AuthorAt(*node, "wide")};
  node->Submit(command, true, [this, before](const CommandReply& reply) {
    is_waiting_ = false;
    const bool is_applied =
        reply.status == CommandStatus::kDone && reply.outcome.code == Outcome::Code::kApplied;
    commits_left_ -= is_applied || reply.status == CommandStatus::kUnknown ? 1 : 0;
    context_.CountIf(is_applied, "wide commits");
    if (reply.status == CommandStatus::kRefused ||
        (is_applied && reply.outcome.revision < before + kWideMutations)) {
      context_.violation("a wide commit is refused, or lacks a revision for each mutation");
    }
  });
}

}  // namespace firn::simulation
