// SPDX-License-Identifier: Apache-2.0
#include "raft/random_cluster.h"

#include <algorithm>

namespace firn {
namespace {

using ActionKind = Action::Kind;

constexpr std::size_t kLinkCapacity = 12;

std::string Hex(std::string_view bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text = "x";
  for (const char byte : bytes) {
    text += kDigits[static_cast<unsigned char>(byte) >> 4];
    text += kDigits[static_cast<unsigned char>(byte) & 15];
  }
  return text;
}

std::string Summarize(const Membership& membership) {
  return Cat("[", Join(membership.voters), "][", Join(membership.outgoing_voters), "][",
             Join(membership.learners), "][", Join(membership.next_learners), "]");
}

std::string Summarize(const RaftMessage& message) {
  std::string text =
      Cat(" | to ", message.to, " kind ", message.kind, " term ", message.term, " at ",
          message.log_term, "/", message.index, " commit ", message.commit, " reject ",
          message.is_rejection, "/", message.hint, " ", Hex(message.context));
  for (EntryReader entries(message); const auto entry = entries.Next();) {
    text += Cat(" ", entry->term, "/", entry->index, ":", entry->kind, Hex(entry->data));
  }
  if (message.kind == RaftMessageKind::kSnapshot) {
    const StateSnapshot snapshot = SnapshotOf(message);
    text += Cat(" ", snapshot.term, "/", snapshot.index, Summarize(snapshot.membership));
  }
  return text;
}

// All that a node shows after a step.
std::string Summarize(const TestNode& node) {
  const Raft& raft = *node.raft;
  std::string text =
      Cat("role ", raft.state().role, " term ", raft.term(), " vote ", raft.state().hard.vote,
          " leader ", raft.state().leader, " commit ", raft.commit(), " applied ", raft.applied(),
          " stored ", node.TermAt(node.LastIndex()), "/", node.LastIndex(), " transferee ",
          raft.transferee(), " ", Summarize(raft.membership()));
  for (const PeerProgress& peer : raft.peers()) {
    if (raft.is_leader() && peer.id != raft.id()) {
      const bool has_next = peer.state != ReplicationState::kSnapshot;
      text += Cat(" ", peer.id, ":(", peer.state, " ", peer.match, " ",
                  has_next ? peer.next : peer.pending_snapshot, " ", peer.in_flight.size(), " ",
                  peer.is_paused(), peer.recently_active, ")");
    }
  }
  std::vector<std::string> outputs;
  outputs.reserve(node.outbox.size() + node.reads.size());
  for (const std::string& bytes : node.outbox) {
    outputs.push_back(Summarize(DecodeRaftMessage(bytes).value()));
  }
  for (const auto& [index, context] : node.reads) {
    outputs.push_back(Cat(" | read ", context, " at ", index));
  }
  std::ranges::sort(outputs);
  for (const std::string& output : outputs) {
    text += output;
  }
  return text;
}

MembershipChange RandomChange(const Raft& raft, const Action& action) {
  using enum MembershipChange::Kind;
  using enum MembershipChange::Transition;
  if (raft.membership().is_joint()) {
    return {.transition = kLeaveJoint};
  }
  Random random(action.choice);
  MembershipChange change{.transition =
                              std::array{kSimple, kSimple, kJoint, kEnterJoint}[random.Below(4)]};
  for (NodeId id{1}; id.value <= RandomCluster::kNodes; id = id.Next()) {
    if (id == action.peer || (change.transition != kSimple && random.OneIn(2))) {
      change.steps.push_back(
          {std::array{kAddVoter, kAddVoter, kAddVoter, kAddLearner, kRemove}[random.Below(5)], id});
    }
  }
  return change;
}

std::string ProposeRandomChange(Raft& raft, const Action& action) {
  const MembershipChange change = RandomChange(raft, action);
  const ProposalStatus status = raft.ProposeChange(change);
  // etcd's Raft appends an empty entry in place of a change that comes too early.
  if (status == ProposalStatus::kInvalidChange ||
      (status == ProposalStatus::kChangePending && raft.Propose("") != ProposalStatus::kAppended)) {
    return "";
  }
  return Cat("change ", EntryKindOf(change), " ", Hex(Encode(change)));
}

// etcd's Raft keeps reads that await a first commit even across terms, and with one voter it
// answers at once even if the leader is not that voter. Ours does neither.
bool ReadsDiffer(const Raft& raft) {
  return raft.is_leader() &&
         (raft.log().TermAt(raft.commit()) != raft.term() ||
          (raft.membership().voters.size() == 1 && !raft.membership().HasVoter(raft.id())));
}

// A follower of etcd's Raft passes a read on, and its leader heeds rejections while a snapshot is
// on its way. Ours drops both, so a twin run loses these messages.
bool IsHandledDifferently(const Raft& raft, const RaftMessage& message) {
  if (message.kind == RaftMessageKind::kReadIndex) {
    return !raft.is_leader() || ReadsDiffer(raft);
  }
  const auto sender = std::ranges::find(raft.peers(), message.from, &PeerProgress::id);
  return message.is_rejection && sender != raft.peers().end() &&
         sender->state == ReplicationState::kSnapshot;
}

// The twin draws no timeouts of its own, and campaigns when ours does.
std::string Tick(Raft& raft) {
  const bool is_due = raft.ticks_until_election() <= 1;
  if (raft.has_deferred()) {
    raft.SendOverdue();
  }
  raft.Tick();
  return Cat("tick ", is_due);
}

}  // namespace

Schedule Shrink(Schedule schedule, const std::function<bool(const Schedule&)>& fails) {
  for (std::ptrdiff_t chunk = (std::ssize(schedule) + 1) / 2; chunk > 0;) {
    const std::size_t before = schedule.size();
    for (std::ptrdiff_t end = std::ssize(schedule); end > 0; end -= chunk) {
      Schedule shorter = schedule;
      shorter.erase(shorter.begin() + std::max<std::ptrdiff_t>(end - chunk, 0),
                    shorter.begin() + end);
      if (fails(shorter)) {
        schedule = std::move(shorter);
      }
    }
    chunk = chunk == 1 && schedule.size() < before ? 1 : chunk / 2;
  }
  return schedule;
}

RandomCluster::RandomCluster(const Options& options) : options_(options), random_(options.seed) {
  RaftConfig config{.election_ticks = 4 + random_.Below(6),
                    .pre_vote = !random_.OneIn(3),
                    .check_quorum = !random_.OneIn(3),
                    .rejections_carry_commit = !options.has_twin,
                    .heartbeats_carry_progress = !options.has_twin,
                    .defers_messages = !options.has_twin,
                    .in_flight_messages_max = 1 + random_.Below(8),
                    .probe_retry_ticks = options.has_twin ? 0 : random_.Below(6)};
  if (random_.OneIn(2)) {  // etcd's Raft counts the framing too, so sizes between would differ.
    config.message_bytes_max = options.has_twin ? 0 : 8 * random_.Below(2);
    config.in_flight_bytes_max = 1 + random_.Below(30);
  }
  StateSnapshot initial{.index = {1}, .term = {1}};
  const std::uint64_t voters = std::array{1U, 2U, 3U, 3U, 3U, 4U, 5U, 5U}[random_.Below(8)];
  for (std::uint64_t id = 1; id <= voters; ++id) {
    initial.membership.voters.push_back({id});
  }
  for (config.id = {1}; config.id.value <= kNodes; config.id = config.id.Next()) {
    config.seed = random_.Next();
    const TestNode& node =
        nodes_.emplace_back(config, config.id.value <= voters ? initial : StateSnapshot{}, Term{1});
    violation_ += monitor_.Check(*node.raft);
    transcript_.push_back(
        {Cat(config.id, " create ", voters, " ", config.election_ticks, " ", config.pre_vote, " ",
             config.check_quorum, " ", config.message_bytes_max, " ", config.in_flight_messages_max,
             " ", config.in_flight_bytes_max),
         Summarize(node)});
  }
  menu_.assign(20, ActionKind::kTick);
  menu_.insert(menu_.end(), {ActionKind::kPropose, ActionKind::kReportSnapshot});
  for (int kind = static_cast<int>(ActionKind::kPropose);
       kind <= static_cast<int>(ActionKind::kCrash); ++kind) {
    menu_.insert(menu_.end(), random_.Below(kind <= static_cast<int>(ActionKind::kChange) ? 8 : 3),
                 static_cast<ActionKind>(kind));
  }
}

Schedule RandomCluster::Explore(std::size_t steps) {
  const std::uint64_t calm_steps = std::uint64_t{30} << random_.Below(5);
  Schedule schedule;
  while (schedule.size() < steps && violation_.empty()) {
    const std::size_t elections = monitor_.elections();
    const LogIndex commit = monitor_.commit();
    const Action action = Choose();
    if (Run(action)) {
      schedule.push_back(action);
    }
    // Trouble is most telling right after an election or a commit.
    if ((monitor_.elections() > elections && random_.OneIn(3)) ||
        (monitor_.commit() > commit && random_.OneIn(calm_steps / 10))) {
      conditions_ = {};
      conditions_[action.node.value - 1].is_cut_off = true;
    } else if (random_.OneIn(calm_steps)) {
      ChangeConditions();
    }
  }
  return schedule;
}

void RandomCluster::Replay(const Schedule& schedule) {
  for (auto action = schedule.begin(); action != schedule.end() && violation_.empty(); ++action) {
    Run(*action);
  }
}

void RandomCluster::ChangeConditions() {
  for (Conditions& conditions : conditions_) {
    conditions = {random_.OneIn(6), random_.OneIn(10), random_.OneIn(8)};
  }
}

Schedule RandomCluster::PendingWork() {
  const bool do_cuts_drop = options_.seed % 2 == 0;  // Otherwise they delay.
  Schedule work;
  for (const TestNode& node : nodes_) {
    const NodeId id = node.config.id;
    const Conditions& conditions = conditions_[id.value - 1];
    for (NodeId from{1}; from.value <= kNodes; from = from.Next()) {
      const bool is_cut = conditions.is_cut_off != conditions_[from.value - 1].is_cut_off;
      if (!Link(from, id).empty() && (!is_cut || do_cuts_drop)) {
        work.push_back({is_cut ? ActionKind::kDrop : ActionKind::kDeliver, id, from});
      }
    }
    if (node.raft->HasWrite() && node.writes.size() < 3) {
      work.push_back({ActionKind::kBeginWrite, id});
    }
    if (!node.writes.empty() && !conditions.is_disk_stuck) {
      work.push_back({ActionKind::kFinishWrite, id});
    }
    if (node.CanApply() && !conditions.is_apply_stuck) {
      work.push_back({ActionKind::kApply, id});
    }
  }
  return work;
}

Action RandomCluster::Choose() {
  if (const Schedule work = PendingWork(); !work.empty() && !random_.OneIn(6)) {
    Action action = work[random_.Below(work.size())];
    action.choice = random_.OneIn(8) ? random_.Next() : 0;  // Reorders messages.
    return action;
  }
  Action action{menu_[random_.Below(menu_.size())],
                {1 + random_.Below(kNodes)},
                {1 + random_.Below(kNodes)},
                random_.Next()};
  if (action.kind < ActionKind::kCampaign && NodeOf(action.peer).raft->is_leader() &&
      !random_.OneIn(4)) {
    std::swap(action.node, action.peer);
  }
  return action;
}

bool RandomCluster::Run(const Action& action) {
  TestNode& node = NodeOf(action.node);
  const std::string command = Perform(node, action);
  if (command.empty()) {
    return false;
  }
  violation_ = Check(node);
  if (options_.has_twin) {
    transcript_.push_back({Cat(action.node, " ", command), Summarize(node)});
  }
  for (std::string& bytes : node.outbox) {
    std::deque<std::string>& link = Link(action.node, DecodeRaftMessage(bytes).value().to);
    link.push_back(std::move(bytes));
    if (link.size() > kLinkCapacity) {
      link.erase(link.begin() + kLinkCapacity / 2);  // Very old messages stay in flight.
    }
  }
  node.outbox.clear();
  node.reads.clear();
  return true;
}

std::string RandomCluster::Perform(TestNode& node, const Action& action) {
  Raft& raft = *node.raft;
  const bool is_for_peer = action.peer != action.node && raft.is_leader();
  switch (action.kind) {
    case ActionKind::kDeliver:
    case ActionKind::kDrop:
    case ActionKind::kRepeat: return Receive(node, action);
    case ActionKind::kTick: return Tick(raft);
    case ActionKind::kRead: return Read(raft);
    case ActionKind::kChange: return ProposeRandomChange(raft, action);
    case ActionKind::kCampaign: raft.Campaign(); return "campaign";
    case ActionKind::kForgetLeader: raft.ForgetLeader(); return "forget";
    case ActionKind::kPropose:
      raft.Propose(Cat(action.choice % 100'000));
      return Cat("propose ", action.choice % 100'000);
    case ActionKind::kTransfer:
      raft.TransferLeadership(action.peer);
      return is_for_peer ? Cat("transfer ", action.peer) : "";
    case ActionKind::kUnreachable:
      raft.ReportUnreachable(is_for_peer ? action.peer : NodeId{});
      return is_for_peer ? Cat("unreachable ", action.peer) : "";
    case ActionKind::kReportSnapshot:
      raft.ReportSnapshot(action.peer, action.choice % 2 == 1);
      return Cat("installed ", action.peer, " ", action.choice % 2);
    default: return UseStorage(node, action.kind);
  }
}

std::string RandomCluster::Receive(TestNode& node, const Action& action) {
  std::deque<std::string>& link = Link(action.peer, action.node);
  if (link.empty()) {
    return "";
  }
  const auto chosen = link.begin() + static_cast<std::ptrdiff_t>(action.choice % link.size());
  const std::string bytes = action.kind == ActionKind::kRepeat ? *chosen : std::move(*chosen);
  if (action.kind != ActionKind::kRepeat) {
    link.erase(chosen);
  }
  const RaftMessage message = DecodeRaftMessage(bytes).value();
  if (action.kind == ActionKind::kDrop ||
      (options_.has_twin && IsHandledDifferently(*node.raft, message))) {
    return "drop";
  }
  node.raft->Step(message);
  return options_.has_twin ? "step " + Hex(bytes) + Summarize(message) : "step";
}

std::string RandomCluster::UseStorage(TestNode& node, ActionKind kind) {
  if (kind == ActionKind::kBeginWrite) {
    node.BeginWrite();
    return "begin";
  }
  if (kind == ActionKind::kFinishWrite && !node.writes.empty()) {
    node.FinishWrite();
    return "finish";
  }
  if (kind == ActionKind::kApply && node.CanApply()) {
    node.Apply();
    return "apply";
  }
  if (kind == ActionKind::kCompact && node.machine.index > node.flushed.index) {
    node.Compact(node.machine.index);
    return "compact";
  }
  if (kind == ActionKind::kCrash) {
    node.Restart();
    return Cat("restart ", node.raft->commit());
  }
  return "";
}

std::string RandomCluster::Read(Raft& raft) {
  if (options_.has_twin && ReadsDiffer(raft)) {
    return "";
  }
  const std::string context = Cat(read_floors_.size());
  read_floors_.push_back(monitor_.commit());
  raft.ReadIndex(context);
  return "read " + context;
}

std::string RandomCluster::Check(const TestNode& node) {
  const Raft& raft = *node.raft;
  const bool has_committed = raft.commit() > monitor_.commit();
  if (std::string property = monitor_.Check(raft); !property.empty()) {
    return property;
  }
  const LogPosition commit{raft.log().TermAt(raft.commit()), raft.commit()};
  if (has_committed && !(IsDurableOnMajority(raft.membership().voters, commit) &&
                         IsDurableOnMajority(raft.membership().outgoing_voters, commit))) {
    return "a commit without a durable quorum";
  }
  if (raft.has_log_regressed()) {
    return "a node lacks what it has acknowledged";
  }
  int changes = 0;
  for (LogIndex at = raft.log().LastIndex(); raft.is_leader() && at > raft.applied();
       at = Previous(at)) {
    changes += raft.log().KindAt(at) == EntryKind::kData ? 0 : 1;
  }
  return changes > 1 ? "a leader is two membership changes behind" : CheckOutput(node);
}

std::string RandomCluster::CheckOutput(const TestNode& node) {
  for (const auto& [index, context] : node.reads) {
    if (index < read_floors_.at(std::stoul(context))) {
      return "a stale read";
    }
  }
  for (const std::string& bytes : node.outbox) {
    const RaftMessage message = DecodeRaftMessage(bytes).value();
    const bool is_request = message.kind == RaftMessageKind::kVote;
    if (is_request || (message.kind == RaftMessageKind::kVoteReply && !message.is_rejection)) {
      const NodeId vote = is_request ? message.from : message.to;
      if (votes_.try_emplace({message.from, message.term}, vote).first->second != vote) {
        return "two votes in one term";
      }
    }
  }
  return "";
}

bool RandomCluster::IsDurableOnMajority(const std::vector<NodeId>& voters, LogPosition position) {
  const auto has_it = [&](NodeId id) {
    const TestNode& voter = NodeOf(id);
    return position.index < voter.FirstIndex() || voter.TermAt(position.index) == position.term;
  };
  return voters.empty() || std::ranges::count_if(voters, has_it) > std::ssize(voters) / 2;
}

}  // namespace firn
