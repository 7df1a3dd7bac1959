// SPDX-License-Identifier: Apache-2.0
//
// Runs the data files of etcd's Raft (github.com/etcd-io/raft, Apache-2.0) against our core, and
// compares everything but the lines of its logger. docs/internals/consensus.md explains the
// deviations. etcd_module_test.py downloads the files and enables these tests.
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>

#include "raft/node_testing.h"

namespace firn::etcd_data_test {
namespace {

using enum RaftMessageKind;
using Transition = MembershipChange::Transition;

std::vector<std::string> Split(const std::string& text, char separator) {
  std::vector<std::string> parts;
  std::istringstream in(text);
  for (std::string part; std::getline(in, part, separator);) {
    if (!part.empty()) {
      parts.push_back(part);
    }
  }
  return parts;
}

std::vector<NodeId> IdsOf(const std::vector<std::string>& words) {
  std::vector<NodeId> ids;
  for (const std::string& word : words) {
    if (std::isdigit(word[0]) != 0) {
      ids.push_back({std::stoull(word)});
    }
  }
  return ids;
}

struct Case {
  int line = 0;
  std::vector<std::string> words{};
  std::string input{};
  std::string expected{};

  const std::string& verb() const { return words[0]; }
  // The values of key=a or key=(a,b).
  std::vector<std::string> List(const std::string& key) const {
    for (const std::string& word : words) {
      if (word.starts_with(key + "=")) {
        return Split(word.substr(key.size() + 1), ',');
      }
    }
    return {};
  }
  bool Is(const std::string& key, const std::string& value = "true") const {
    return List(key) == std::vector{value};
  }
  std::uint64_t Number(const std::string& key, std::uint64_t fallback = 0) const {
    return List(key).empty() ? fallback : std::stoull(List(key)[0]);
  }
};

std::vector<Case> ReadCases(const std::filesystem::path& path) {
  std::ifstream file(path);
  std::vector<Case> cases;
  std::string line;
  int number = 0;
  const auto next = [&] { return ++number, static_cast<bool>(std::getline(file, line)); };
  while (next()) {
    if (line.empty() || line[0] == '#') {
      continue;
    }
    std::erase_if(line, [](char c) { return c == '(' || c == ')'; });
    while (line.find(", ") != std::string::npos) {
      line.erase(line.find(", ") + 1, 1);
    }
    Case& added = cases.emplace_back(Case{.line = number, .words = Split(line, ' ')});
    while (next() && line != "----") {
      added.input += line + " ";
    }
    while (next() && !line.empty()) {
      const std::string first = Split(line, ' ').at(0);
      if (line != "ok" && first != "DEBUG" && first != "INFO" && first != "WARN" &&
          first != "ERROR") {
        added.expected += line + "\n";
      }
    }
  }
  return cases;
}

constexpr std::string_view kStepLetters = "vrul";

MembershipChange ParseSteps(const std::string& input) {
  MembershipChange change;
  for (const std::string& word : Split(input, ' ')) {
    change.steps.push_back({static_cast<MembershipChange::Kind>(kStepLetters.find(word[0])),
                            {std::stoull(word.substr(1))}});
  }
  return change;
}

std::string Indent(const std::string& text) {
  std::string indented;
  for (const std::string& line : Split(text, '\n')) {
    indented += Cat("  ", line, "\n");
  }
  return indented;
}

std::string If(bool condition, const std::string& text) { return condition ? text : ""; }
std::string Titled(const std::string& title, const std::string& lines) {
  return If(!lines.empty(), title + ":\n" + lines);
}

std::string Show(RaftRole role) {
  return Cat("State", std::array{"Follower", "Candidate", "Leader",
                                 "PreCandidate"}[static_cast<std::size_t>(role)]);
}

std::string Show(const EntryView& entry) {
  std::string text = Cat(entry.term, "/", entry.index, " Entry");
  if (entry.kind == EntryKind::kData) {
    return Cat(text, "Normal ", testing::PrintToString(std::string(entry.data)), "\n");
  }
  // Firn has one encoding for a change of one member, etcd two. The context says which was asked.
  const MembershipChange change = DecodeMembershipChange(entry).value();
  text += change.context == "v1" ? "ConfChange" : "ConfChangeV2";
  for (const auto& [kind, node] : change.steps) {
    text += Cat(" ", kStepLetters.substr(static_cast<std::size_t>(kind), 1), node);
  }
  return text + "\n";
}

std::string Show(const std::vector<LogEntry>& entries) {
  std::string lines;
  for (const LogEntry& entry : entries) {
    lines += Show(entry.view());
  }
  return lines;
}

std::string Bracketed(const std::string& entries) {
  const std::vector<std::string> lines = Split(entries, '\n');
  return If(!lines.empty(),
            Cat(" Entries:[", lines.size() == 1 ? lines[0] : "\n" + Indent(entries), "]"));
}

std::string Show(const StateSnapshot& snapshot) {
  const Membership& members = snapshot.membership;
  return Cat("Index:", snapshot.index, " Term:", snapshot.term, " ConfState:Voters:[",
             Join(members.voters), "] VotersOutgoing:[", Join(members.outgoing_voters),
             "] Learners:[", Join(members.learners), "] LearnersNext:[",
             Join(members.next_learners),
             "] AutoLeave:", members.leaves_automatically ? "true" : "false", "\n");
}

std::string Show(const RaftMessage& message) {
  static const std::map<RaftMessageKind, const char*> names = {{kAppend, "App"},
                                                               {kAppendReply, "AppResp"},
                                                               {kVote, "Vote"},
                                                               {kVoteReply, "VoteResp"},
                                                               {kSnapshot, "Snap"},
                                                               {kHeartbeat, "Heartbeat"},
                                                               {kHeartbeatReply, "HeartbeatResp"},
                                                               {kTimeoutNow, "TimeoutNow"},
                                                               {kPreVote, "PreVote"},
                                                               {kPreVoteReply, "PreVoteResp"}};
  std::string entries;
  for (EntryReader reader(message); const auto entry = reader.Next();) {
    entries += Show(*entry);
  }
  return Cat(message.from, "->", message.to, " Msg", names.at(message.kind), " Term:", message.term,
             " Log:", message.log_term, "/", message.index,
             If(message.is_rejection, Cat(" Rejected (Hint: ", message.hint, ")")),
             If(message.commit.value > 0, Cat(" Commit:", message.commit)), Bracketed(entries),
             "\n", message.kind == kSnapshot ? "  Snapshot: " + Show(SnapshotOf(message)) : "");
}

std::string ShowProgress(const TestNode& node) {
  std::string lines;
  for (const PeerProgress& peer : node.raft->peers()) {
    lines += Cat(peer.id, ": State",
                 std::array{"Probe", "Replicate", "Snapshot"}[static_cast<std::size_t>(peer.state)],
                 " match=", peer.match, " next=", peer.next, If(peer.is_learner, " learner"),
                 If(peer.is_paused(), " paused"),
                 If(peer.pending_snapshot.value > 0, Cat(" pendingSnap=", peer.pending_snapshot)),
                 If(!peer.recently_active, " inactive"),
                 If(!peer.in_flight.empty(), Cat(" inflight=", peer.in_flight.size())),
                 If(peer.in_flight.size() == node.config.in_flight_messages_max, "[full]"), "\n");
  }
  return lines;
}

// Runs the files of quorum/testdata.
class QuorumRunner {
 public:
  static std::string Run(const Case& given) {
    const Membership membership{.voters = IdsOf(given.List("cfg")),
                                .outgoing_voters = IdsOf(given.List("cfgj"))};
    const bool is_vote = given.verb() == "vote";
    const std::vector<std::string> values = given.List(is_vote ? "votes" : "idx");
    std::map<NodeId, std::uint64_t> of;
    for (const NodeId id :
         IdsOf(Split(Join(membership.voters) + " " + Join(membership.outgoing_voters), ' '))) {
      if (!of.contains(id)) {
        const std::string& value = values.at(of.size());
        of[id] = is_vote ? std::string_view("n_y").find(value)
                         : std::strtoull(value.c_str(), nullptr, 10);
      }
    }
    const std::uint64_t result = QuorumValue(membership, [&](NodeId id) { return of.at(id); });
    if (is_vote) {
      return std::array{"VoteLost\n", "VotePending\n",
                        "VoteWon\n"}[std::min<std::size_t>(result, 2)];
    }
    // The lines before the result are a chart of the input.
    const std::string& chart = given.expected;
    return result == UINT64_MAX ? "<empty majority quorum>∞\n"
                                : Cat(chart.substr(0, chart.rfind(")\n") + 2), result, "\n");
  }
};

// Runs the files of confchange/testdata.
class ChangeRunner {
 public:
  std::string Run(const Case& given) {
    MembershipChange change = ParseSteps(given.input);
    change.transition = given.verb() == "simple"        ? Transition::kSimple
                        : given.verb() == "leave-joint" ? Transition::kLeaveJoint
                        : given.Is("autoleave")         ? Transition::kJoint
                                                        : Transition::kEnterJoint;
    const Result<void> applied = node_.raft->ApplyChange(change);
    GrowLog();
    if (!applied) {
      const std::map<std::string, std::string> theirs = {
          {"no joint change is in progress", "can't leave a non-joint config"},
          {"a joint change is in progress", given.verb() == "simple"
                                                ? "can't apply simple config change in joint config"
                                                : "config is already joint"},
          {"there are no voters yet", "can't make a zero-voter config joint"},
          {"no voter would be left", "removed all voters"},
          {"changing several voters needs a joint change",
           "more than one voter changed without entering joint config"}};
      return theirs.at(applied.error().context) + "\n";
    }
    const auto list = [](const char* name, const std::vector<NodeId>& ids) {
      return If(!ids.empty(), Cat(name, "(", Join(ids), ")"));
    };
    const Membership& now = node_.raft->membership();
    return Cat(list("voters=", now.voters), list("&&", now.outgoing_voters),
               list(" learners=", now.learners), list(" learners_next=", now.next_learners),
               If(now.leaves_automatically, " autoleave"), "\n", ShowProgress(node_));
  }

  ChangeRunner() { node_.Step(BytesOf({.kind = kHeartbeat, .from = {98}, .term = {1}})); }

 private:
  // The files expect one more entry with each case.
  void GrowLog() const {
    const LogPosition last = node_.raft->log().last();
    std::string bytes;
    MessageWriter writer(
        {.kind = kAppend, .from = {98}, .term = {1}, .log_term = last.term, .index = last.index},
        bytes);
    writer.Add({.term = {1}, .index = last.index.Next()});
    node_.raft->Step(writer.Finish());
  }

  TestNode node_{{.id = {99}}, {}, {1}};
};

// Runs the files of testdata. Presents our three flows as etcd's Ready.
class InteractionRunner {
 public:
  std::string Run(const Case& given) {
    const std::string output = Dispatch(given, IdsOf(given.words));
    return If(!is_quiet_ && !given.Is("log-level", "none"), output);
  }

 private:
  struct Letter {
    NodeId to;
    std::string text;
    std::function<std::string()> deliver = [] { return ""; };
  };
  struct Job {
    std::string text;
    std::function<void()> run;
    std::vector<Letter> responses{};
  };
  struct Member {
    Member(const RaftConfig& config, const StateSnapshot& initial, Case settings)
        : node(config, initial, {}), options(std::move(settings)) {}
    bool is_async() const { return options.Is("async-storage-writes"); }
    LogIndex ApplyLimit() const {
      return is_async() || raft.log().PendingSnapshot() != nullptr ? raft.AppliableIndex()
                                                                   : raft.commit();
    }
    bool HasNewRole() const {
      return shown.leader != raft.state().leader || shown.role != raft.state().role;
    }
    bool HasReady() const {
      return HasNewRole() || shown.hard != raft.state().hard || raft.HasWrite() ||
             !node.outbox.empty() || ApplyLimit() > handed_out;
    }

    TestNode node;
    Raft& raft = *node.raft;
    const Case options;
    RaftState shown = raft.state();
    LogIndex handed_out = raft.applied();
    std::deque<Job> appends;
    std::deque<Job> applies;
  };

  Member& MemberOf(NodeId id) { return members_.at(id.value - 1); }

  std::string Dispatch(const Case& given, const std::vector<NodeId>& ids) {
    const std::string& verb = given.verb();
    std::string out;
    if (verb == "log-level") {
      is_quiet_ = given.words[1] == "none";
    } else if (verb == "add-nodes") {
      AddNodes(given, ids[0].value);
    } else if (verb == "stabilize") {
      out = Stabilize(ids);
    } else if (verb == "transfer-leadership") {
      MemberOf({given.Number("from")}).raft.TransferLeadership({given.Number("to")});
    } else if (verb == "raft-state") {
      for (const Member& member : members_) {
        const Raft& raft = member.raft;
        out += Cat(raft.id(), ": ", Show(raft.state().role),
                   raft.membership().HasVoter(raft.id()) ? " (Voter)" : " (Non-Voter)",
                   " Term:", raft.term(), " Lead:", raft.state().leader, "\n");
      }
    } else if (verb == "deliver-msgs") {
      for (const NodeId id : ids) {
        out += Deliver(id, given.List("type").empty() ? "" : given.List("type")[0] + " ", false);
      }
      for (const NodeId id : IdsOf(given.List("drop"))) {
        out += Deliver(id, "", true);
      }
    } else {
      out = verb.starts_with("process-") ? Process(verb, ids)
                                         : RunOnNode(given, MemberOf(ids[0]).node, ids.back());
    }
    return out;
  }

  std::string RunOnNode(const Case& given, TestNode& node, NodeId argument) {
    const std::string& verb = given.verb();
    Raft& raft = *node.raft;
    if (verb == "campaign") {
      raft.Campaign();
    } else if (verb == "forget-leader") {
      raft.ForgetLeader();
    } else if (verb == "report-unreachable") {
      raft.ReportUnreachable(argument);
    } else if (verb == "set-randomized-election-timeout") {
      raft.ScheduleElection(given.Number("timeout"));
    } else if (verb.starts_with("tick-")) {
      for (int left = verb == "tick-election" ? 3 : 1; left > 0; --left) {
        raft.Tick();
      }
    } else if (verb.starts_with("propose")) {
      return If(Propose(given, raft) != ProposalStatus::kAppended, "raft proposal dropped\n");
    } else if (verb == "status") {
      return ShowProgress(node);
    } else if (verb == "send-snapshot") {
      return network_
          .emplace_back(LetterOf(
              BytesOf({.kind = kSnapshot, .to = argument, .from = raft.id(), .term = raft.term()},
                      &node.machine)))
          .text;
    } else {
      EXPECT_TRUE(verb == "compact" || verb == "raft-log") << verb;
      if (verb == "compact") {
        node.Compact({argument.value});
      }
      return Show(node.entries) +
             If(node.entries.empty(), Cat("log is empty: first index=", node.FirstIndex(),
                                          ", last index=", node.LastIndex(), "\n"));
    }
    return "";
  }

  static ProposalStatus Propose(const Case& given, Raft& raft) {
    if (given.verb() == "propose") {
      return raft.Propose(given.words[2]);
    }
    MembershipChange change = ParseSteps(given.input);
    change.context = If(given.Is("v1"), "v1");
    if (given.Is("transition", "explicit")) {
      change.transition = Transition::kEnterJoint;
    } else if (change.steps.empty()) {
      change.transition = Transition::kLeaveJoint;
    } else if (change.steps.size() > 1 || given.Is("transition", "implicit")) {
      change.transition = Transition::kJoint;
    }
    // Firn tells the caller that it refuses a change. etcd appends an empty entry instead.
    const ProposalStatus status = raft.ProposeChange(change);
    return status == ProposalStatus::kAppended ? status : raft.Propose("");
  }

  void AddNodes(const Case& given, std::uint64_t count) {
    const std::uint64_t index = given.Number("index");
    const StateSnapshot initial{
        .index = {index},
        .term = {std::min<std::uint64_t>(index, 1)},
        .membership = {IdsOf(given.List("voters")), IdsOf(given.List("learners"))}};
    for (; count > 0; --count) {
      const RaftConfig config{.id = {members_.size() + 1},
                              .election_ticks = 3,
                              .pre_vote = given.Is("prevote"),
                              .check_quorum = given.Is("checkquorum"),
                              .rejections_carry_commit = false,
                              .heartbeats_carry_progress = false,
                              .defers_messages = false,
                              .in_flight_messages_max = given.Number("inflight", 1'000),
                              .probe_retry_ticks = 0};
      members_.emplace_back(config, initial, given);
    }
  }

  Letter LetterOf(const std::string& bytes) {
    const RaftMessage message = DecodeRaftMessage(bytes).value();
    const std::string text = Show(message);
    return {message.to, text, [this, bytes, text, to = message.to, from = message.from] {
              const TestNode& node = MemberOf(to).node;
              node.Step(bytes);
              return If(text.find("Resp ") != std::string::npos &&
                            !node.raft->membership().HasMember(from),
                        "raft: cannot step as peer not found\n");
            }};
  }

  std::string Deliver(NodeId to, const std::string& kind, bool drops) {
    std::string out;
    for (Letter& letter : std::exchange(network_, {})) {
      if (letter.to != to || letter.text.find(kind) == std::string::npos) {
        network_.push_back(std::move(letter));
      } else {
        out += drops ? "dropped: " + letter.text : letter.text + letter.deliver();
      }
    }
    return out;
  }

  static std::string Section(NodeId id, const std::string& activity, const std::string& lines) {
    return If(!lines.empty(), Cat("> ", id, " ", activity, "\n", Indent(lines)));
  }

  std::string Process(const std::string& verb, const std::vector<NodeId>& ids) {
    const std::string flow = Split(verb, '-')[1];
    std::string out;
    for (const NodeId id : ids) {
      Member& member = MemberOf(id);
      const std::string lines =
          flow == "ready" ? HandleReady(member)
                          : RunJobs(flow == "append" ? member.appends : member.applies, 1);
      out += ids.size() == 1
                 ? lines
                 : Section(id,
                           flow == "ready" ? "handling Ready" : Cat("processing ", flow, " thread"),
                           lines);
    }
    return out;
  }

  std::string Stabilize(std::vector<NodeId> ids) {
    for (std::uint64_t id = ids.empty() ? 1 : UINT64_MAX; id <= members_.size(); ++id) {
      ids.push_back({id});
    }
    std::string out;
    for (std::size_t size = SIZE_MAX; std::exchange(size, out.size()) != out.size();) {
      for (const NodeId id : ids) {
        out +=
            MemberOf(id).HasReady() ? Section(id, "handling Ready", HandleReady(MemberOf(id))) : "";
      }
      for (const NodeId id : ids) {
        out += Section(id, "receiving messages", Deliver(id, "", false));
      }
      for (const NodeId id : ids) {
        out += Section(id, "processing append thread", RunJobs(MemberOf(id).appends, SIZE_MAX));
      }
      for (const NodeId id : ids) {
        out += Section(id, "processing apply thread", RunJobs(MemberOf(id).applies, SIZE_MAX));
      }
    }
    return out;
  }

  std::string RunJobs(std::deque<Job>& jobs, std::size_t count) {
    std::string out;
    for (; count > 0 && !jobs.empty(); --count, jobs.pop_front()) {
      jobs.front().run();
      out += Cat("Processing:\n", jobs.front().text, "\nResponses:\n");
      for (const Letter& letter : jobs.front().responses) {
        out += network_.emplace_back(letter).text;
      }
    }
    return out;
  }

  std::string HandleReady(Member& member) {
    if (!member.HasReady()) {
      return "<empty Ready>\n";
    }
    const RaftState now = member.raft.state();
    const std::string role =
        If(member.HasNewRole(), Cat("Lead:", now.leader, " State:", Show(now.role), "\n"));
    const HardState before = std::exchange(member.shown, now).hard;
    std::vector<LogEntry> committed;
    while (member.handed_out < member.ApplyLimit()) {
      member.handed_out = member.handed_out.Next();
      const LogEntry* fresh = member.raft.log().FindUnwritten(member.handed_out);
      committed.push_back(fresh != nullptr ? *fresh : member.node.At(member.handed_out));
    }
    const bool has_write = member.raft.HasWrite() || now.hard != before || !member.is_async();
    LogWrite none;
    LogWrite& write = has_write ? member.raft.BeginWrite() : none;
    const bool must_sync =
        !write.entries.empty() || now.hard.term != before.term || now.hard.vote != before.vote;
    const std::string head =
        Cat("Ready MustSync=", must_sync ? "true" : "false", ":\n", role,
            If(now.hard != before, Cat("HardState Term:", now.hard.term,
                                       If(now.hard.vote.value > 0, Cat(" Vote:", now.hard.vote)),
                                       " Commit:", now.hard.commit, "\n")),
            Titled("Entries", Show(write.entries)),
            write.snapshot ? "Snapshot " + Show(*write.snapshot) : "",
            Titled("CommittedEntries", Show(committed)));
    std::string messages = SendMessages(member, write);
    if (member.is_async()) {
      messages +=
          has_write ? Enqueue(member.appends, AppendJob(member, write, now.hard != before)) : "";
      messages += committed.empty() ? "" : Enqueue(member.applies, ApplyJob(member, committed));
    } else {
      FinishReady(member, write, committed);
    }
    return head + Titled("Messages", messages);
  }

  // etcd sends vote requests before the write, and lists replies to appends and votes last.
  std::string SendMessages(Member& member, LogWrite& write) {
    std::vector<std::string> outbox = std::exchange(member.node.outbox, {});
    for (const RaftMessage& message : std::exchange(write.messages, {})) {
      if (message.to != message.from && (message.kind == kVote || !member.is_async())) {
        outbox.push_back(BytesOf(message));
      } else {
        write.messages.push_back(message);
      }
    }
    std::string lines;
    for (const bool replies : {false, true}) {  // etcd prints requests first.
      for (const std::string& bytes : outbox) {
        const RaftMessageKind kind = DecodeRaftMessage(bytes).value().kind;
        if (replies == (kind == kAppendReply || kind == kVoteReply || kind == kPreVoteReply)) {
          lines += network_.emplace_back(LetterOf(bytes)).text;
        }
      }
    }
    return lines;
  }

  static void FinishReady(Member& member, const LogWrite& write,
                          const std::vector<LogEntry>& committed) {
    Raft& raft = member.raft;
    member.node.Store(write);
    for (std::size_t left = committed.size(); left > 0; --left) {
      member.node.Execute();
    }
    if (member.options.Is("step-down-on-removal") && raft.is_leader() &&
        !raft.membership().HasVoter(raft.id())) {
      raft.StepDown();
    }
    raft.FinishWrite();
    for (const LogEntry& entry : committed) {
      raft.OnApplied(entry.view());
    }
    member.handed_out = raft.applied();
  }

  static std::string Enqueue(std::deque<Job>& jobs, const Job& job) {
    std::string responses;
    for (const Letter& letter : job.responses) {
      responses += letter.text;
    }
    jobs.push_back(job);
    return Cat(job.text, If(!responses.empty(), Cat(" Responses:[\n", Indent(responses), "]")),
               "\n");
  }

  // The write finishes when its answer is delivered, or at once if it has none.
  Job AppendJob(Member& member, LogWrite& write, bool has_new_state) {
    Raft& raft = member.raft;
    const HardState hard = has_new_state ? write.hard : HardState{};
    const bool has_answer = raft.log().DurableIndex() < raft.log().LastIndex();
    Job job{Cat(raft.id(), "->AppendThread MsgStorageAppend Term:", hard.term, " Log:0/0",
                If(has_new_state, Cat(" Commit:", hard.commit)),
                If(hard.vote.value > 0, Cat(" Vote:", hard.vote)), Bracketed(Show(write.entries))),
            [&member, &write, has_answer] {
              member.node.Store(write);
              if (!has_answer) {
                member.raft.FinishWrite();
              }
            }};
    for (const RaftMessage& message : std::exchange(write.messages, {})) {
      job.responses.push_back(LetterOf(BytesOf(message)));
    }
    if (has_answer) {
      job.responses.push_back(
          {raft.id(),
           Cat("AppendThread->", raft.id(), " MsgStorageAppendResp Term:", raft.term(),
               " Log:", raft.log().last().term, "/", raft.log().LastIndex(), "\n"),
           [&raft] { return raft.FinishWrite(), ""; }});
    }
    return job;
  }

  static Job ApplyJob(Member& member, const std::vector<LogEntry>& committed) {
    const std::string rest = " Term:0 Log:0/0" + Bracketed(Show(committed));
    const auto apply = [&member, last = committed.back().index] {
      while (member.raft.applied() < last) {
        member.node.Apply();
      }
      return "";
    };
    const NodeId id = member.raft.id();
    return {Cat(id, "->ApplyThread MsgStorageApply", rest),
            [] {},
            {{id, Cat("ApplyThread->", id, " MsgStorageApplyResp", rest, "\n"), apply}}};
  }

  std::deque<Member> members_;
  std::vector<Letter> network_;
  bool is_quiet_ = false;
};

// These files test options that Firn does not have. Each agrees up to the case at this line.
const std::map<std::string, int> kDeviations = {
    {"confchange_disable_validation", 44},
    {"confchange_v2_replace_leader_stepdown", 63},  // A follower forwards a proposal.
    {"forget_leader_read_only_lease_based", 26},
};

template <typename Runner>
void RunFile(const std::filesystem::path& path) {
  const auto deviation = kDeviations.find(path.stem());
  Runner runner;
  for (const Case& given : ReadCases(path)) {
    if (deviation != kDeviations.end() && given.line == deviation->second) {
      EXPECT_NE(runner.Run(given), given.expected) << path << " no longer deviates";
      return;
    }
    ASSERT_EQ(runner.Run(given), given.expected) << path.string() << ":" << given.line;
  }
}

template <typename Runner>
void RunFolder(const char* name, int count) {
  const char* root = std::getenv("ETCD_RAFT_MODULE");
  ASSERT_NE(root, nullptr) << "etcd_module_test.py runs this test";
  const auto folder = std::filesystem::path(root) / name;
  int files = 0;
  for (const auto& file : std::filesystem::directory_iterator(folder)) {
    RunFile<Runner>(file);
    ++files;
  }
  EXPECT_EQ(files, count);
}

TEST(DISABLED_EtcdData, QuorumsAgree) { RunFolder<QuorumRunner>("quorum/testdata", 4); }
TEST(DISABLED_EtcdData, MembershipChangesAgree) {
  RunFolder<ChangeRunner>("confchange/testdata", 9);
}
TEST(DISABLED_EtcdData, InteractionsAgree) { RunFolder<InteractionRunner>("testdata", 28); }

}  // namespace
}  // namespace firn::etcd_data_test
