// SPDX-License-Identifier: Apache-2.0
//
// The client services, without gRPC. Each request is parsed, validated, applied by a real
// state machine and answered. The first input byte selects the request type, and every input starts
// from the same small store.
//
// A rejection must have a status and message that fit in a response. Otherwise commands must
// round-trip through their group and match the request, pages must stay within bounds, and
// consecutive pages must equal a single scan. The shortcuts of the loop must change no result.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/check.h"
#include "db/traced_multi_get.h"
#include "engine/engine_testing.h"
#include "etcd/range.h"
#include "firn/v1/cluster.pb.h"
#include "firn/v1/kv.pb.h"
#include "firn/v1/storage.pb.h"
#include "format/keyspace.h"
#include "replica/state/state_machine.h"
#include "rpc/field_count.h"
#include "server/firn/database_validation.h"
#include "server/firn/operator_validation.h"
#include "server/firn/query_reader.h"
#include "server/firn/scan_plan.h"
#include "server/firn/snapshot_reads.h"
#include "server/firn/write_validation.h"
#include "wal/operations.h"

namespace firn::server {
namespace {

constexpr NodeId kSelf{1};
constexpr std::uint64_t kOwnCluster = 1;

Limits SmallLimits() {
  Limits limits;
  limits.key_bytes_max = 64;
  limits.value_bytes_max = 256;
  limits.batch_operations_max = limits.write_operations_max = 8;
  limits.batch_bytes_max = 512;
  limits.page_bytes_max = 96;
  limits.address_bytes_max = 64;
  return limits;
}
const Limits kLimits = SmallLimits();

// A node's state machine with six keys and a session, 1 << 17, which has used the sequence 1.
class Store {
 public:
  Store() {
    Options options = SmallOptions();
    options.wal = false;
    engine_.set_retention([](const AppliedPoint&) { return Retention{}; });
    engine_.Open(options).value();
    const ReplicaState initial{.index = {1},
                               .term = {1},
                               .membership = {.voters = {kSelf}, .learners = {}},
                               .members = {{kSelf, {"uuid", "a:1", "a:2"}}},
                               .largest_node = kSelf,
                               .clock_ms = 0,
                               .checksum = 0,
                               .min_log_segment = {1}};
    machine_ = StateMachine::Open(engine_.engine().shared_from_this(), initial).value();
    Carry({.kind = Command::Kind::kOpenSession});
    std::string operations;
    for (const char* key : {"a", "b", "c", "d", "dd", "e"}) {
      EncodePut(operations, key, std::string(key) + " has a value");
    }
    const RequestTag tag{.session = std::uint64_t{2} << kOrdinalBits, .sequence = 1};
    FIRN_CHECK(Carry({.tag = tag, .operations = operations}).code == Outcome::Code::kApplied);
  }

  Engine& engine() { return engine_.engine(); }
  StoreView Pin() { return StoreView(engine().shared_from_this()); }

  // Keeps changes from now on, and adds keyspace 1, "s", with two keys.
  void AddKeyspace() {
    const KeyspaceCommand keep{.kind = KeyspaceCommand::Kind::kKeepChanges,
                               .keep_changes_for = std::chrono::hours(1)};
    const CommitCommand fill{
        .keyspaces = {{1, "s"}},
        .mutations = {{.span = Span::Key(1, "")}, {.span = Span::Key(1, "a")}}};
    Carry({.kind = Command::Kind::kKeyspace, .operations = Encode(keep)});
    Carry({.kind = Command::Kind::kKeyspace, .operations = Encode(KeyspaceCommand{.name = "s"})});
    FIRN_CHECK(Carry({.kind = Command::Kind::kCommit, .operations = Encode(fill)}).code ==
               Outcome::Code::kApplied);
  }

  // Applies the command as its own log entry.
  Outcome Carry(const Command& command) {
    constexpr std::chrono::hours kNow{1};
    GroupBuilder builder({.proposal = 1,
                          .elapsed_ms = 1,
                          .proposed_at = LeaderTime{.time = kNow},
                          .time = ClusterTime{.now = kNow}});
    builder.Add(command);
    const std::string group = builder.Take();
    std::vector<Command> decoded;
    FIRN_CHECK(DecodeGroup(group, decoded).has_value() && decoded == std::vector{command});
    const LogIndex next{machine_->state().index.value + 1};
    const auto applied =
        machine_->Apply({.term = {1}, .index = next, .kind = EntryKind::kData, .data = group});
    FIRN_CHECK(applied.has_value() && applied->outcomes.size() == 1);
    return applied->outcomes.front();
  }

 private:
  TestEngine engine_;
  std::unique_ptr<StateMachine> machine_;
};

// Checks that the message is printable and the metadata fits gRPC's limits.
void CheckRefusal(const RpcError& refusal) {
  constexpr std::size_t kTextBytesMax = 512;
  FIRN_CHECK(refusal.code != rpc::RpcCode::kOk);
  FIRN_CHECK(!refusal.text.empty() && refusal.text.size() <= kTextBytesMax);
  FIRN_CHECK(refusal.text.back() != '.');
  for (const char c : refusal.text) {
    FIRN_CHECK(c >= 0x20 && c < 0x7f, static_cast<int>(c));
  }
  FIRN_CHECK(!StatusOf(refusal).ok());
  for (const auto& [name, value] : StatusOf(refusal).trailers) {
    FIRN_CHECK(!name.empty() && !value.empty() &&
               value.size() <= (name.ends_with("-bin") ? 2 : 1) * kTextBytesMax);
  }
}

// Decodes the command's operations.
std::vector<BatchOperation> OperationsOf(const Command& command) {
  std::vector<BatchOperation> operations;
  VisitOperations(command.operations, [&](const BatchOperation& operation) -> Result<void> {
    FIRN_CHECK(!CheckKey(operation.key, kLimits));
    FIRN_CHECK(operation.value.size() <= kLimits.value_bytes_max);
    operations.push_back(operation);
    return {};
  }).value();
  return operations;
}

bool Agrees(const BatchOperation& encoded, const v1::Operation& asked) {
  return asked.has_put() ? encoded.kind == Kind::kPut && encoded.key == asked.put().key() &&
                               encoded.value == asked.put().value()
                         : encoded.kind == Kind::kDelete && encoded.key == asked.delete_().key();
}

void CheckOperations(const v1::BatchWriteRequest& request, const Command& command) {
  const std::vector<BatchOperation> operations = OperationsOf(command);
  FIRN_CHECK(static_cast<int>(operations.size()) == request.operations_size());
  for (int i = 0; i < request.operations_size(); ++i) {
    FIRN_CHECK(Agrees(operations[static_cast<std::size_t>(i)], request.operations(i)), i);
  }
}

void CheckOperations(const v1::DeleteRangeRequest& request, const Command& command) {
  std::string_view rest = command.operations;
  const BatchOperation range = DecodeOperation(rest).value();
  FIRN_CHECK(range.key == request.start() && range.value <= request.end());
  FIRN_CHECK(range.value == request.end() || range.value == kReservedPrefix);
}

template <typename Request>
void CheckOperations(const Request&, const Command& command) {
  FIRN_CHECK(OperationsOf(command).size() <= 1);
}

// A retry within the session must get the same response.
template <typename Response>
void CheckRepeat(Store& store, const Command& command, const Response& first) {
  if (command.tag.sequence == 0) {
    return;
  }
  Response second;
  FIRN_CHECK(!Answer(store.Carry(command), second));
  FIRN_CHECK(second.SerializeAsString() == first.SerializeAsString());
}

template <typename Request, typename Response>
void Write(const std::string& wire) {
  Request request;
  if (!request.ParseFromString(wire)) {
    return;
  }
  const WriteOrError validated = Validate(request, kLimits);
  if (const auto* refusal = std::get_if<RpcError>(&validated)) {
    return CheckRefusal(*refusal);
  }
  const Command command = std::get<ValidatedWrite>(validated).AsCommand({});
  FIRN_CHECK((command.kind == Command::Kind::kWrite ||
              command.kind == Command::Kind::kDeleteRange) == !command.operations.empty());
  CheckOperations(request, command);
  Store store;
  Response response;
  if (const auto refusal = Answer(store.Carry(command), response)) {
    return CheckRefusal(*refusal);
  }
  CheckRepeat(store, command, response);
}

void Get(const std::string& wire) {
  v1::GetRequest request;
  if (!request.ParseFromString(wire)) {
    return;
  }
  if (const auto refusal = CheckKey(request.key(), kLimits)) {
    return CheckRefusal(*refusal);
  }
  static Store store;  // Read-only.
  const auto read = store.engine().Get(request.key(), {});
  FIRN_CHECK(read.has_value());
  FIRN_CHECK(!read->value || *read->value == request.key() + " has a value");
}

// The server's encoders must produce the bytes of the generated code.
template <typename Response>
Response ParseEncoded(const std::string& encoded) {
  Response response;
  FIRN_CHECK(response.ParseFromString(encoded) && response.SerializeAsString() == encoded);
  return response;
}

const firn::server::ReadLimits kReadLimits{kLimits, [](std::size_t) { return true; }};

void CheckLoopAgrees(Store& store, const v1::MultiGetRequest& request,
                     const std::string& expected) {
  if (std::ranges::any_of(request.keys(), IsKeyspaceKey)) {
    return;
  }
  CachedReads reads(0);
  for (const std::string& key : request.keys()) {
    reads.AddKey(key);
  }
  FIRN_CHECK(MultiGetInMemory(store.engine(), nullptr, reads) == CachedReads::Outcome::kRead);
  std::string encoded;
  FIRN_CHECK(EncodeMultiGet(reads, kReadLimits, encoded) && encoded == expected);
}

// Returns nothing if the loop leaves the request to a worker.
std::optional<std::string> AnswerOnLoop(Store& store, const v1::ReadRequest& request,
                                        const ReadPlan& plan) {
  if (!AreFewKeys(request, plan.spans)) {
    return std::nullopt;
  }
  CachedReads reads(0);
  AddQueryKeys(request, plan.spans, reads);
  FIRN_CHECK(MultiGetInMemory(store.engine(), nullptr, reads) == CachedReads::Outcome::kRead);
  std::string encoded;
  firn::server::ReadEncoder encoder(request, kOwnCluster, /*wall_offset=*/{}, encoded);
  return EncodeQueries(request, reads, kReadLimits, encoder) ? std::optional(encoded)
                                                             : std::nullopt;
}

// Validation skips its search for unknown fields if the transport has found none.
bool ParseDatabaseRequest(const std::string& wire, google::protobuf::Message& request) {
  const rpc::FieldCount count = rpc::CountFields(
      wire, *request.GetDescriptor(), {.list = {}, .budget_bytes = std::size_t{1} << 30});
  if (!request.ParseFromString(wire)) {
    return false;
  }
  FIRN_CHECK(!count.status.ok() || !count.are_all_known ||
             !RequestChecker(request, kLimits).error());
  return true;
}

template <typename Request, typename Response>
void ReadSnapshot(const std::string& wire) {
  Request request;
  if (!request.ParseFromString(wire)) {
    return;
  }
  if (const auto refusal = CheckRead(request, kLimits)) {
    return CheckRefusal(*refusal);
  }
  static Store store;  // Read-only.
  std::string encoded;
  FIRN_CHECK(!ReadAt(store.Pin(), request, kReadLimits, encoded));
  const auto response = ParseEncoded<Response>(encoded);
  if constexpr (requires { response.results(); }) {
    CheckLoopAgrees(store, request, encoded);
    FIRN_CHECK(response.results_size() == request.keys_size());
    for (int i = 0; i < request.keys_size(); ++i) {
      const auto& result = response.results(i);
      FIRN_CHECK(result.value() == (result.found() ? request.keys(i) + " has a value" : ""), i);
    }
  }
}

// Collects a scan's keys by following page tokens.
std::vector<std::string> KeysOf(const StoreView& state, ScanPlan plan,
                                const v1::ScanRequest& request, const PageTokenSeal& seal) {
  std::vector<std::string> keys;
  while (!plan.is_empty()) {
    std::string encoded;
    const auto end = FillPage(state, plan, kLimits.page_bytes_max, encoded).value();
    const auto page = ParseEncoded<v1::ScanResponse>(encoded);
    for (const v1::KeyValue& entry : page.entries()) {
      FIRN_CHECK(entry.key() >= plan.lower && entry.key() < plan.upper);
      FIRN_CHECK(!plan.keys_only || entry.value().empty());
      keys.push_back(entry.key());
    }
    FIRN_CHECK(plan.entries_max == 0 ||
               static_cast<std::size_t>(page.entries_size()) <= plan.entries_max);
    if (!end.last_key) {
      break;
    }
    FIRN_CHECK(end.last_key == keys.back());
    v1::ScanRequest next = request;
    next.set_page_token(seal.Seal({.node = kSelf,
                                   .pin = 1,
                                   .revision = state.revision(),
                                   .query = QueryHash(request),
                                   .last_key = keys.back()}));
    plan.ContinueAfter(std::get<PageToken>(TokenOf(next, seal, kSelf)).last_key);
  }
  return keys;
}

void Scan(const std::string& wire) {
  v1::ScanRequest request;
  if (!request.ParseFromString(wire)) {
    return;
  }
  auto plan = PlanOf(request, kLimits);
  if (const auto* refusal = std::get_if<RpcError>(&plan)) {
    return CheckRefusal(*refusal);
  }
  static Store store;  // Read-only.
  static const PageTokenSeal seal;
  if (!request.page_token().empty()) {
    const auto token = TokenOf(request, seal, kSelf);
    FIRN_CHECK(std::holds_alternative<RpcError>(token));  // Tokens cannot be forged.
    CheckRefusal(std::get<RpcError>(token));
  }
  ScanPlan in_one = std::get<ScanPlan>(plan);
  FIRN_CHECK(!in_one.upper.empty() && in_one.upper <= kReservedPrefix);
  const StoreView state = store.Pin();
  const std::vector<std::string> keys = KeysOf(state, in_one, request, seal);
  std::vector<std::string> all;
  if (!in_one.is_empty()) {
    in_one.entries_max = 0;
    std::string encoded;
    FIRN_CHECK(!FillPage(state, in_one, std::size_t{1} << 20, encoded).value().last_key);
    const auto page = ParseEncoded<v1::ScanResponse>(encoded);
    for (const v1::KeyValue& entry : page.entries()) {
      all.push_back(entry.key());
    }
  }
  FIRN_CHECK(keys == all, keys.size(), all.size());
}

// Whatever passes validation must apply, because a malformed command would stop every member.
template <typename Request, auto... Cluster>
void WriteDatabase(const std::string& wire) {
  Request request;
  if (!ParseDatabaseRequest(wire, request)) {
    return;
  }
  const WriteOrError validated = Validate(request, kLimits, Cluster...);
  if (const auto* refusal = std::get_if<RpcError>(&validated)) {
    return CheckRefusal(*refusal);
  }
  if (const Command command = std::get<ValidatedWrite>(validated).AsCommand({});
      !command.operations.empty()) {
    Store store;
    store.AddKeyspace();
    const Outcome outcome = store.Carry(command);
    FIRN_CHECK(command.tag.sequence == 0 || store.Carry(command).code == outcome.code);
  }
}

// The read set must pass validation, and must not conflict with the state that it came from.
void ReadAndCommit(const std::string& wire) {
  v1::ReadRequest request;
  if (!ParseDatabaseRequest(wire, request)) {
    return;
  }
  ReadPlan plan;
  if (const auto refusal = PlanRead(request, kLimits, plan)) {
    return CheckRefusal(*refusal);
  }
  FIRN_CHECK(!request.has_hold() || DecodeHold(Encode(plan.hold)).value().spans == plan.hold.spans);
  Store store;
  store.AddKeyspace();
  request.set_omit_read_set(false);
  const std::optional<std::string> on_loop = AnswerOnLoop(store, request, plan);
  std::string encoded;
  firn::server::ReadEncoder encoder(request, kOwnCluster, /*wall_offset=*/{}, encoded);
  if (const auto refusal = ReadQueries({.view = store.Pin(),
                                        .request = request,
                                        .spans = plan.spans,
                                        .limits = kReadLimits,
                                        .clock = store.engine().clock()},
                                       encoder)) {
    FIRN_CHECK(!on_loop);
    return CheckRefusal(*refusal);
  }
  FIRN_CHECK(!on_loop || on_loop == encoded);
  const auto response = ParseEncoded<v1::ReadResponse>(encoded);
  FIRN_CHECK(response.results_size() == request.queries_size());
  v1::CommitRequest commit;
  *commit.add_read_sets() = response.read_set();
  const auto write = std::get<ValidatedWrite>(Validate(commit, Limits(), kOwnCluster));
  FIRN_CHECK(store.Carry(write.AsCommand({})).code != Outcome::Code::kConditionFailed);
}

void FollowChanges(const std::string& wire) {
  v1::ChangesRequest request;
  if (!ParseDatabaseRequest(wire, request)) {
    return;
  }
  ChangesPlan plan;
  if (const auto refusal = PlanChanges(request, kLimits, plan)) {
    return CheckRefusal(*refusal);
  }
  Store store;
  store.AddKeyspace();
  ReadChanges(store.Pin(), plan.query, [&request](const FoundChange& change) {
    FIRN_CHECK(change.revision > request.after_revision());
    FIRN_CHECK(request.all_keyspaces() || change.keyspace_name == request.span().keyspace().name());
  }).value();
}

void CheckMembership(const MembershipOrError& validated) {
  if (const auto* refusal = std::get_if<RpcError>(&validated)) {
    return CheckRefusal(*refusal);
  }
  const auto& asked = std::get<MembershipRequest>(validated);
  if (asked.kind == MembershipRequest::Kind::kAdd) {
    FIRN_CHECK(asked.member.peer_address.size() <= kLimits.address_bytes_max);
    FIRN_CHECK(DecodeMember(Encode(asked.member)).value() == asked.member);
  } else {
    FIRN_CHECK(asked.node.value != 0);
  }
}

void AddMember(const std::string& wire) {
  v1::AddMemberRequest request;
  if (request.ParseFromString(wire)) {
    CheckMembership(Validate(request, kLimits));
  }
}

template <typename Request>
void ChangeMember(const std::string& wire) {
  Request request;
  if (request.ParseFromString(wire)) {
    CheckMembership(Validate(request));
  }
}

void Compact(const std::string& wire) {
  v1::TriggerCompactionRequest request;
  if (!request.ParseFromString(wire)) {
    return;
  }
  const auto validated = Validate(request);
  if (const auto* refusal = std::get_if<RpcError>(&validated)) {
    return CheckRefusal(*refusal);
  }
  const auto& asked = std::get<LevelsToCompact>(validated);
  Store store;
  FIRN_CHECK(store.engine().Flush().has_value());
  const auto compacted =
      asked.all ? store.engine().CompactRange({}) : store.engine().CompactLevel(asked.level);
  FIRN_CHECK(compacted.has_value());
  FIRN_CHECK(store.engine().CheckInvariants().has_value());
}

// For requests that need no validation, so only parsing can fail.
template <typename Request>
void Read(const std::string& wire) {
  Request request;
  if (request.ParseFromString(wire)) {
    Request again;
    FIRN_CHECK(again.ParseFromString(request.SerializeAsString()));
  }
}

using Handler = void (*)(const std::string& wire);
constexpr Handler kHandlers[] = {
    Get,
    Write<v1::PutRequest, v1::PutResponse>,
    Write<v1::DeleteRequest, v1::DeleteResponse>,
    Scan,
    Write<v1::BatchWriteRequest, v1::BatchWriteResponse>,
    Write<v1::CompareAndSetRequest, v1::CompareAndSetResponse>,
    Write<v1::OpenSessionRequest, v1::OpenSessionResponse>,
    Write<v1::CloseSessionRequest, v1::CloseSessionResponse>,
    Read<v1::FlushMemTableRequest>,
    Compact,
    Read<v1::GetLevelsRequest>,
    Read<v1::GetStorageStatsRequest>,
    Read<v1::GetStatusRequest>,
    AddMember,
    ChangeMember<v1::PromoteMemberRequest>,
    ChangeMember<v1::RemoveMemberRequest>,
    Read<v1::TransferLeadershipRequest>,
    Write<v1::DeleteRangeRequest, v1::DeleteRangeResponse>,
    ReadSnapshot<v1::MultiGetRequest, v1::MultiGetResponse>,
    ReadSnapshot<v1::EstimateRequest, v1::EstimateResponse>,
    ReadAndCommit,
    WriteDatabase<v1::CommitRequest, kOwnCluster>,
    FollowChanges,
    WriteDatabase<v1::KeyspaceRequest>,
};

}  // namespace
}  // namespace firn::server

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size > 0) {
    const std::string wire(reinterpret_cast<const char*>(data) + 1, size - 1);
    firn::server::kHandlers[data[0] % std::size(firn::server::kHandlers)](wire);
  }
  return 0;
}
