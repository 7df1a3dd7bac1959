// SPDX-License-Identifier: Apache-2.0
#include "replica/loan_keeper.h"

#include <string>

#include "archive/writer/loans.h"
#include "replica/archive/member_archive.h"
#include "replica/membership_rules.h"

namespace firn {
namespace {

TableSet TablesOf(const CheckpointSource::Lendable& checkpoint) {
  TableSet tables{.names = {}, .open = [files = checkpoint.files](const TableName& name) {
                    return files->Open(Describe(name));
                  }};
  for (const auto& [file, size] : checkpoint.sizes) {
    if (const std::optional<TableName> name = ParseTableName(file)) {
      tables.names.push_back(*name);
    }
  }
  return tables;
}

}  // namespace

bool LoanKeeper::ReceiveRequest(NodeId from, const FetchRequest& request) {
  const std::optional<LoanName> name = LoanName::Parse(request.file);
  if (!name || name->borrower != from) {
    return false;
  }
  waiting_.erase(from);
  if (!Serve(from, request)) {
    waiting_[from] = {request, ticks_};
    Reply(from, request, {});
  }
  return true;
}

bool LoanKeeper::Serve(NodeId from, const FetchRequest& request) {
  const LoanReply reply = Judge(from, request);
  const bool is_being_made = reply.kind == LoanReply::Kind::kWait && reply.text.empty();
  if (!is_being_made) {
    Reply(from, request, reply);
  }
  return !is_being_made;
}

LoanReply LoanKeeper::Judge(NodeId from, const FetchRequest& request) {
  using enum LoanReply::Kind;
  const std::optional<CheckpointSource::Lendable> checkpoint =
      setup_.source.Find(request.checkpoint);
  if (!checkpoint || checkpoint->engine.get() != &engine()) {
    return {checkpoint ? kRefused : kExpired, checkpoint ? "it has replaced its store" : ""};
  }
  Loans* const loans = MemberArchive::LoansOf(engine());
  if (loans == nullptr) {
    return {kRefused, "it has no archive; give all members the same archive URL"};
  }
  const VoterCopies copies{.voters = setup_.applier.state().membership.voters,
                           .borrowers = Borrowers(),
                           .helps_to_commit = [this](NodeId id) {
                             return id == config_.id || setup_.helps_to_commit(id);
                           }};
  const bool is_needed = IsNeededForQuorum(from, copies);
  const bool borrows = MemberArchive::IsBorrowing(engine());
  const bool must_wait =
      borrows || (!setup_.repair.IsDamaged(from) && MustWaitToBorrow(from, copies));
  // A long wait lets the checkpoint expire, since the log would no longer continue from it.
  setup_.source.NoteBorrower(from, !must_wait);
  if (borrows) {  // Its copy may never end, so no quorum waits for that.
    return {is_needed ? kRefused : kWait, "it must first copy the tables that it borrows itself"};
  }
  if (must_wait) {
    return {kWait, "another voter must first copy the tables that it borrows"};
  }
  const std::optional<Result<void>> lent =
      loans->Lend(request.file, [&] { return TablesOf(*checkpoint); });
  if (!lent) {
    return {kWait};
  }
  if (*lent) {
    failing_since_.reset();
    return {kGranted, loans->url()};
  }
  if (lent->error().code == ErrorCode::kCorruption) {
    setup_.source.Distrust(request.checkpoint);
    return {kExpired};
  }
  return JudgeFailure(lent->error(), is_needed);
}

// A refusal makes the member fetch all tables, so a brief outage must not cause one.
LoanReply LoanKeeper::JudgeFailure(const Error& error, bool is_needed) {
  const std::uint64_t patience = kLoanPatience * config_.election_ticks;
  if (!failing_since_ || ticks_ - failed_at_ > patience) {
    failing_since_ = ticks_;
  }
  failed_at_ = ticks_;
  const bool gives_up = is_needed || ticks_ - *failing_since_ > patience;
  return {gives_up ? LoanReply::Kind::kRefused : LoanReply::Kind::kWait,
          gives_up ? error.context + "; repair its archive" : "its archive fails"};
}

void LoanKeeper::Reply(NodeId to, const FetchRequest& request, const LoanReply& reply) const {
  setup_.context.peers.Send(
      {PeerMessageKind::kChunk, to, Encode(Chunk{.request = request, .bytes = Encode(reply)})});
}

void LoanKeeper::Send(NodeId to, LoanNotice::Kind kind, std::uint64_t id) const {
  setup_.context.peers.Send({PeerMessageKind::kLoan, to, Encode(LoanNotice{kind, id})});
}

// A store does not record which loan it uses, so a member keeps all while it may use any. That
// includes a damaged one, whose store may open at the next start.
void LoanKeeper::ReceiveNotice(NodeId from, std::string_view bytes) {
  using enum LoanNotice::Kind;
  const Result<LoanNotice> notice = DecodeLoanNotice(bytes);
  if (!notice) {
    return;
  }
  if (notice->kind == kBorrowing) {
    announced_.insert(from);
  } else if (notice->kind == kAsk) {
    if (!setup_.replacer.is_fetching() && !setup_.repair.is_blank() &&
        !MemberArchive::IsBorrowing(engine())) {
      Send(from, kReturn, notice->id);
    }
  } else if (notice->id == 0) {
    announced_.erase(from);
  } else if (Loans* const loans = MemberArchive::LoansOf(engine())) {
    const std::string object = LoanName{from, notice->id}.object();
    std::erase_if(waiting_, [&](const auto& it) { return it.second.request.file == object; });
    loans->End(object);
  }
}

void LoanKeeper::Tick() {
  ++ticks_;
  std::erase_if(waiting_, [this](const auto& it) {
    return ticks_ - it.second.asked_at > config_.election_ticks ||
           Serve(it.first, it.second.request);
  });
  if (ticks_ % config_.election_ticks == 0) {
    Announce();
    AskBorrowers();
  }
}

void LoanKeeper::Announce() {
  if (!MemberArchive::IsBorrowing(engine())) {
    return;
  }
  for (const auto& [id, member] : setup_.applier.state().members) {
    if (id != config_.id && !member.is_unstarted()) {
      Send(id, LoanNotice::Kind::kBorrowing);
    }
  }
}

// Ids are never reused, and a store that is behind has not seen the borrower's yet.
void LoanKeeper::AskBorrowers() {
  const ReplicaState& state = setup_.applier.state();
  const auto is_removed = [&](NodeId id) {
    return id <= state.largest_node && !state.members.contains(id);
  };
  std::erase_if(announced_, is_removed);
  for (const NodeId borrower : announced_) {
    Send(borrower, LoanNotice::Kind::kAsk);
  }
  for (const LoanName& loan : Lent()) {
    if (is_removed(loan.borrower)) {
      MemberArchive::LoansOf(engine())->End(loan.object());
    } else {
      Send(loan.borrower, LoanNotice::Kind::kAsk, loan.id);
    }
  }
}

std::vector<LoanName> LoanKeeper::Lent() const {
  std::vector<LoanName> lent;
  const Loans* const loans = MemberArchive::LoansOf(engine());
  for (const std::string& object : loans != nullptr ? loans->names() : std::vector<std::string>()) {
    if (const std::optional<LoanName> name = LoanName::Parse(object)) {
      lent.push_back(*name);
    }
  }
  return lent;
}

// A lender knows of a borrower before that one can announce itself.
std::set<NodeId> LoanKeeper::Borrowers() const {
  std::set<NodeId> borrowers = announced_;
  for (const LoanName& loan : Lent()) {
    borrowers.insert(loan.borrower);
  }
  if (MemberArchive::IsBorrowing(engine())) {
    borrowers.insert(config_.id);
  }
  return borrowers;
}

}  // namespace firn
