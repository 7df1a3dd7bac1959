// SPDX-License-Identifier: Apache-2.0
//
// One Raft node as a pure state machine. It does no I/O, starts no thread and knows no time but
// ticks. Section numbers refer to Ongaro's thesis, "Consensus: Bridging Theory and Practice".
//
// Its owner serves three independent flows, and a stall in one does not hold up the others:
//
//   network  Step takes a message; RaftHost::Send gets each message as soon as it may leave.
//   log      BeginWrite says what to make durable; FinishWrite is the answer, and releases the
//            votes and acknowledgements that depend on it.
//   apply    AppliableIndex says how far the state machine may go; OnApplied is the answer.
//
// A membership change takes effect when it is applied, as in etcd, and not when it is appended
// (I-R3). Not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "firn/result.h"
#include "raft/log_overlay.h"
#include "raft/membership.h"
#include "raft/message.h"
#include "raft/progress.h"
#include "raft/types.h"

namespace firn {

// Called from inside Raft, and must not call it back. Views are valid during the call.
class RaftHost {
 public:
  // The network may lose, repeat and reorder messages.
  virtual void Send(const RaftMessage& message) = 0;
  // The read with this context may be served once `index` is applied.
  virtual void OnReadIndex(LogIndex index, std::string_view context) = 0;
  // For a peer that needs compacted entries. If there is none yet, Raft asks again.
  virtual std::optional<StateSnapshot> Snapshot() = 0;

 protected:
  ~RaftHost() = default;
};

struct RaftConfig {
  NodeId id{};
  std::uint64_t seed = 0;
  // An election timeout is from one to two times this. A leader sends heartbeats at every tick.
  std::uint64_t election_ticks = 10;
  bool pre_vote = true;      // §9.6
  bool check_quorum = true;  // §6.2, and followers of a live leader ignore candidates (§4.2.3).
  bool rejections_carry_commit = true;  // Of votes. etcd's Raft has no such rule.
  // Heartbeats carry the leader's commit index, and their replies the applied index. Not in etcd's.
  bool heartbeats_carry_progress = true;
  // A commit waits for the next append unless the follower needs it, and its announcement gets no
  // reply. A read round asks only a quorum. See Raft::SendOverdue. Not in etcd's.
  bool defers_messages = true;

  // Byte limits count the data of entries, and one entry always fits.
  std::uint64_t message_bytes_max = std::uint64_t{1} << 20;
  std::uint64_t unapplied_bytes_max = std::uint64_t{8} << 20;  // Of a leader's proposals.
  std::uint64_t in_flight_bytes_max = std::uint64_t{8} << 20;  // For each peer.
  std::uint64_t in_flight_messages_max = 8;
  // An unanswered probe is repeated after so many ticks, without its entries. With 0 every
  // heartbeat reply triggers a full append, and each read causes a heartbeat (I-R25).
  std::uint64_t probe_retry_ticks = 5;
};

// What a node finds on its disk at a start, besides the log.
struct RecoveredState {
  HardState hard{};
  LogIndex applied{};
  Membership membership{};  // As of `applied`.
  PossibleLoss loss{};
  std::optional<InterruptedWrite> interrupted{};  // Only without a loss.
};

enum class ProposalStatus : std::uint8_t {
  kAppended,  // It may still be lost with the leadership. All others are certain failures.
  kNotLeader,
  kHandingOver,    // A transfer is in progress, or the leader was removed.
  kThrottled,      // Too much is not applied yet.
  kChangePending,  // An earlier membership change may not be applied yet.
  kInvalidChange,
};

class Raft {
 public:
  // `storage` and `host` outlive the node. kCorruption if the state contradicts the log.
  static Result<std::unique_ptr<Raft>> Start(const RaftConfig& config,
                                             const RecoveredState& recovered, RaftStorage& storage,
                                             RaftHost& host);
  Raft(const Raft&) = delete;
  Raft& operator=(const Raft&) = delete;

  void Tick();
  // Takes a message from DecodeRaftMessage.
  void Step(const RaftMessage& message);

  ProposalStatus Propose(std::string data);
  ProposalStatus ProposeChange(const MembershipChange& change);
  // Asks for RaftHost::OnReadIndex, which may never come. A context is never reused (I-R7).
  void ReadIndex(std::string_view context);
  // Someone reads from this node, so its leader should announce the next commits at once.
  void RequestPromptCommits();
  // Sends what was already deferred at the previous call, and is still needed. The owner calls it
  // at short intervals while has_deferred(). Otherwise the next tick makes up for those messages.
  void SendOverdue();
  bool has_deferred() const { return has_deferred_; }
  // Starts a round that all members get, as a leader does at each tick.
  void SendHeartbeats();

  // Writes finish in the order in which they begin. Another thread may read one until it finishes.
  // The owner may move the entries into the storage right before FinishWrite.
  bool HasWrite() const;
  LogWrite& BeginWrite();
  void FinishWrite();

  // Entries up to here are committed and durable on this node. An owner that can restart its log
  // behind its state machine may go on to commit(), except for membership changes (I-R1).
  LogIndex AppliableIndex() const;
  // For a membership entry, before OnApplied. kInvalidArgument if the change is impossible.
  Result<void> ApplyChange(const MembershipChange& change);
  void OnApplied(const EntryView& entry);

  // For a node whose state machine is damaged. Restore takes committed state from any member whose
  // term is at most this node's, and replaces the log only if the log lacks the snapshot's entry.
  // If the log is kept, the owner replaces the state machine and then calls OnRestored.
  void Restore(StateSnapshot snapshot);
  void OnRestored(LogIndex applied, Membership membership);

  void Campaign();
  // Moves the election timeout to `ticks` from now. A message from a leader undoes that.
  void ScheduleElection(std::uint64_t ticks) { election_due_ = elapsed_ + ticks; }
  // Lets a follower grant votes before its leader has timed out.
  void ForgetLeader();
  void TransferLeadership(NodeId to);
  void StepDown() { ChangeRole(RaftRole::kFollower, term()); }
  // While its disk is stalled a node neither leads nor campaigns, unless it is the only voter.
  void ReportDisk(bool is_stalled);
  // A node that would be a poor leader campaigns only after every other one has timed out.
  void SetCampaignsLast(bool is_last) {
    campaigns_last_ = is_last && !membership_.IsSoleVoter(id());
  }
  // Sends the entries that the peers have room for. See RaftStorage::Prepare.
  void ResumeReplication();
  void ReportUnreachable(NodeId peer_id);
  void ReportSnapshot(NodeId peer_id, bool is_installed);

  NodeId id() const { return config_.id; }
  const RaftState& state() const { return state_; }
  bool is_leader() const { return state_.role == RaftRole::kLeader; }
  Term term() const { return state_.hard.term; }
  LogIndex commit() const { return state_.hard.commit; }
  // The highest commit index that a leader has announced. The log may not reach it yet.
  LogIndex known_commit() const { return std::max(commit(), announced_commit_); }
  LogIndex applied() const { return applied_; }
  const LogOverlay& log() const { return log_; }
  const Membership& membership() const { return membership_; }
  // The last unapplied membership entry up to `index`, or the applied index if there is none.
  LogIndex LastChangeUpTo(LogIndex index) const;
  // All members by id, this one included. Only a leader knows their progress.
  const std::vector<PeerProgress>& peers() const { return peers_; }
  NodeId transferee() const { return transferee_; }
  std::uint64_t ticks_until_election() const {
    return election_due_ - std::min(elapsed_, election_due_);
  }
  // The log lacks entries that this node has acknowledged. Its owner must stop it (I-R24).
  bool has_log_regressed() const { return has_log_regressed_; }
  const PossibleLoss& loss() const { return loss_; }
  // Whether the loss limits this node's votes.
  bool is_in_doubt() const { return loss_ && (!doubt_expiry_ || ticks_ < *doubt_expiry_); }

 private:
  struct PendingRead {
    NodeId from;
    LogIndex index;
    std::uint64_t round = 0;  // 0 until the leader has committed an entry of its term.
    std::size_t context_size = 0;
    NodeId witness;  // A member that was in this term after the read began, and need not be asked.
  };
  enum class AppendKind : std::uint8_t {
    kEntries,
    kEmpty,
    kCommitNotice,  // Empty, and answered only by a rejection.
  };

  Raft(const RaftConfig& config, const RecoveredState& recovered, RaftStorage& storage,
       RaftHost& host);

  RaftMessage MessageTo(NodeId to, RaftMessageKind kind) const;
  void Send(const RaftMessage& message);
  void SendAfterWrite(const RaftMessage& message);
  void Deliver(const RaftMessage& message);
  bool AcceptTerm(const RaftMessage& message);
  void OnLeaderMessage(const RaftMessage& message);
  void OnReply(PeerProgress& peer, const RaftMessage& reply);

  void ChangeRole(RaftRole role, Term new_term);
  void BecomeLeader();
  void ResetElectionTimer();
  void TickLeader();
  bool MayCampaign() const;
  void RequestPreVotes();
  void RequestVotes(std::string_view context);
  RaftMessage VoteRequest(NodeId to, RaftMessageKind kind) const;
  void OnVoteRequest(const RaftMessage& request);
  Ballot Judge(LogPosition candidate) const;
  void CountVote(PeerProgress& peer, Ballot ballot);
  bool OutweighsDoubt(const std::vector<NodeId>& voters);
  void LearnCommit(LogPosition committed);

  void OnAppend(const RaftMessage& message);
  void OnHeartbeat(const RaftMessage& message);
  void OnSnapshot(const RaftMessage& message);
  void Acknowledge(NodeId leader, LogIndex index);
  void CommitUpTo(LogIndex index);

  ProposalStatus CheckLeadership() const;
  void AppendAsLeader(EntryKind kind, std::string data);
  void BroadcastAppend();
  void BroadcastHeartbeat();
  void SendHeartbeat(PeerProgress& peer);
  void AnnounceCommit(PeerProgress& peer);
  void AnnounceDeferredCommits();
  bool LacksCommit(const PeerProgress& peer) const;
  bool IsWindowFull(const PeerProgress& peer) const;
  bool HasEntriesFor(const PeerProgress& peer) const;
  bool SendAppend(PeerProgress& peer, AppendKind kind = AppendKind::kEntries);
  void SendSnapshot(PeerProgress& peer);
  void OnAppendRejected(PeerProgress& peer, const RaftMessage& reply);
  void OnAppendAccepted(PeerProgress& peer, LogIndex index);
  void OnHeartbeatReply(PeerProgress& peer, const RaftMessage& reply);
  bool AdvanceCommit();

  PossibleLoss LossToStore() const { return doubt_expiry_ ? PossibleLoss() : loss_; }
  void OnHeartbeatInDoubt(const RaftMessage& message);
  void EndDoubtWhenRefilled();
  void OnDoubtReported(PeerProgress& peer, const RaftMessage& reply);
  bool IsTermConfirmedFor(const PeerProgress& doubter);

  void OnReadRequest(NodeId from, Term sender_term, std::string_view context);
  void OnReadReply(const RaftMessage& reply);
  void StartReadRounds();
  void AskQuorum(const PendingRead& read);
  bool AskRemainingVoters();
  void ChooseQuickVoters();
  bool HasQuorum(const PendingRead& read, std::uint64_t PeerProgress::* round);
  void ReleaseReads();
  void AnswerRead(NodeId to, LogIndex index, std::string_view context);
  void SendWithContext(const RaftMessage& message, std::string_view context);

  void SetMembership(Membership membership);
  void LeaveJointWhenDue();
  PeerProgress* FindPeer(NodeId peer_id);
  template <typename ValueOf>
  std::uint64_t Quorum(const ValueOf& value_of);

  const RaftConfig config_;
  RaftHost& host_;
  Random random_;
  RaftState state_;
  Term written_term_;  // As of the last BeginWrite.
  LogOverlay log_;
  LogIndex applied_;
  LogIndex announced_commit_;
  std::uint64_t prompt_until_ = 0;  // Until this tick, this node wants to hear of commits at once.
  bool can_await_commit_ = false;   // What its last acknowledgement said.
  Membership membership_;
  std::vector<PeerProgress> peers_;
  std::string buffer_;  // The message being sent.
  bool is_disk_stalled_ = false;
  bool campaigns_last_ = false;
  bool has_log_regressed_ = false;
  PossibleLoss loss_;
  PossibleLoss::Kind written_loss_ = loss_.kind;  // As of the last BeginWrite.
  std::uint64_t doubt_id_ = 0;
  std::optional<std::uint64_t> doubt_expiry_;  // A tick, if the loss is an InterruptedWrite.

  std::uint64_t ticks_ = 0;
  std::uint64_t elapsed_ = 0;  // Since the leader's last message, or its last quorum check.
  std::uint64_t election_timeout_ = 0;
  std::uint64_t election_due_ = 0;

  // A leader's state.
  LogIndex term_start_;   // Its first entry.
  LogIndex last_change_;  // No membership entry follows this index.
  NodeId transferee_;
  std::uint64_t unapplied_bytes_ = 0;
  std::uint64_t read_round_ = 0;
  std::uint64_t race_round_ = 0;  // All voters got it at once, and no quorum has answered. Or 0.
  bool has_deferred_ = false;
  std::uint64_t overdue_round_ = 0;  // The read round at the last SendOverdue.
  LogIndex overdue_commit_;          // The commit index at that time.
  std::vector<PendingRead> reads_;
  std::string read_contexts_;  // Those of reads_, one after the other.
};

}  // namespace firn
