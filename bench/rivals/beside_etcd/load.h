// SPDX-License-Identifier: Apache-2.0
//
// The load generators of `firn bench cluster`. Requests are generic gRPC calls, so the same code
// drives etcd's API and firn.v1.
#pragma once

#include <firn/v1/kv.pb.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/codegen/proto_utils.h>

#include <atomic>
#include <cstring>
#include <deque>
#include <thread>

#include "etcd/rpc.pb.h"
#include "keys.h"
#include "system.h"

namespace firn::bench {

using namespace std::chrono_literals;

inline constexpr std::uint64_t kPageKeys = 500;  // Page size of the list workload.

inline std::shared_ptr<grpc::Channel> Connection(const std::string& address) {
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);  // Do not share the connection.
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 20);
  // Despite its name, this is the minimum connect timeout.
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, 1'000);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 100);
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  return grpc::CreateCustomChannel(address, grpc::InsecureChannelCredentials(), arguments);
}

inline grpc::ByteBuffer Encode(const google::protobuf::MessageLite& message) {
  grpc::Slice slice(message.ByteSizeLong());
  message.SerializeWithCachedSizesToArray(const_cast<std::uint8_t*>(slice.begin()));
  return {&slice, 1};
}

// Returns an empty message if the bytes are malformed.
template <typename Message>
Message Decode(grpc::ByteBuffer& bytes) {
  Message message;
  if (!grpc::SerializationTraits<Message>::Deserialize(&bytes, &message).ok()) {
    message.Clear();
  }
  return message;
}

inline gpr_timespec After(std::chrono::nanoseconds delay) {
  return gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                      gpr_time_from_nanos(delay.count(), GPR_TIMESPAN));
}

inline void Drain(grpc::CompletionQueue& queue) {
  queue.Shutdown();
  void* tag = nullptr;
  for (bool ok = false; queue.Next(&tag, &ok);) {
  }
}

inline std::string StatusName(int code) {
  std::istringstream names(
      "OK CANCELLED UNKNOWN INVALID_ARGUMENT DEADLINE_EXCEEDED NOT_FOUND ALREADY_EXISTS "
      "PERMISSION_DENIED RESOURCE_EXHAUSTED FAILED_PRECONDITION ABORTED OUT_OF_RANGE UNIMPLEMENTED "
      "INTERNAL UNAVAILABLE DATA_LOSS UNAUTHENTICATED");
  return *std::next(std::istream_iterator<std::string>(names), std::clamp(code, 0, 16));
}

// One load. options.py describes the fields that are flags of the command.
struct LoadPlan {
  std::string workload;  // Can also be "fill", which writes each key once in batches and stops.
  std::string api, distribution, directory;
  Strings addresses;
  std::vector<pid_t> nodes;
  std::size_t concurrency = 0, connections = 0, threads = 0;
  std::size_t key_bytes = 0, value_bytes = 0, batch = 0;
  std::uint64_t keys = 0, operations = 0, seed = 0;
  double seconds = 0, warm_up_seconds = 0, rate = 0;
  int timeout_seconds = 0;
  bool wait_for_ready = false;  // Requests wait for a connection instead of failing.
  bool times_outage = false;
};

struct LoadResult {
  Histogram latencies;                          // Successful operations only.
  std::map<std::string, std::uint64_t> errors;  // By status name.
  std::uint64_t missing = 0;                    // Gets that found nothing.
};

struct Request {
  const std::string& method;
  grpc::ByteBuffer body;
};

inline const std::string kFirnPut = "/firn.v1.KVService/Put";
inline const std::string kFirnGet = "/firn.v1.KVService/Get";
inline const std::string kFirnBatch = "/firn.v1.KVService/BatchWrite";
inline const std::string kEtcdPut = "/etcdserverpb.KV/Put";
inline const std::string kEtcdRange = "/etcdserverpb.KV/Range";
inline const std::string kEtcdTxn = "/etcdserverpb.KV/Txn";

// A reusable unary call, which is its own completion queue tag.
struct Call {
  std::optional<grpc::ClientContext> context;
  std::unique_ptr<grpc::GenericClientAsyncResponseReader> reader;
  grpc::ByteBuffer response;
  grpc::Status status;
  SteadyClock::time_point due;  // After an error, the end of the backoff.
  SteadyClock::time_point sent;
  bool is_get = false;
  std::uint64_t listed = 0;  // Position in the list workload.

  void Start(grpc::GenericStub& stub, const Request& request, grpc::CompletionQueue& queue) {
    reader = stub.PrepareUnaryCall(&*context, request.method, request.body, &queue);
    reader->StartCall();
    reader->Finish(&response, &status, this);
  }
};

// Builds equivalent requests for either API. Values are incompressible and all different.
class RequestMaker {
 public:
  RequestMaker(const LoadPlan& plan, std::uint64_t seed)
      : plan_(plan),
        etcd_(plan.api == "etcd"),
        keys_(plan.distribution == "zipfian" ? KeyOrder::kZipfian : KeyOrder::kUniform, plan.keys,
              seed),
        random_(~seed),
        value_(plan.value_bytes, '\0'),
        stride_(plan.keys * 618 / 1000 + 1) {
    Random bytes(plan.seed);
    std::ranges::generate(value_, [&] { return static_cast<char>(bytes.Below(256)); });
    while (std::gcd(stride_, plan.keys) != 1) {  // etcd rejects duplicate keys in a batch.
      ++stride_;
    }
  }

  Request Next(Call& call) {
    const std::string_view workload = plan_.workload;
    const std::uint64_t key = keys_.Next();
    call.is_get = workload == "get" || (workload == "mixed" && random_.OneIn(2));
    if (call.is_get) {
      return etcd_ ? Get<etcdserverpb::RangeRequest>(kEtcdRange, key)
                   : Get<v1::GetRequest>(kFirnGet, key);
    }
    if (workload == "put" || workload == "mixed") {
      return etcd_ ? Put<etcdserverpb::PutRequest>(kEtcdPut, key)
                   : Put<v1::PutRequest>(kFirnPut, key);
    }
    if (workload == "batch") {
      return Batch(key, plan_.batch, stride_);
    }
    return workload == "update" ? Update(key) : NextPage(call.listed);
  }

  Request Batch(std::uint64_t key, std::uint64_t count, std::uint64_t stride) {
    etcdserverpb::TxnRequest txn;
    v1::BatchWriteRequest batch;
    for (; count > 0; --count, key = (key + stride) % plan_.keys) {
      if (etcd_) {
        SetEntry(*txn.add_success()->mutable_request_put(), key);
      } else {
        SetEntry(*batch.add_operations()->mutable_put(), key);
      }
    }
    return etcd_ ? Request{kEtcdTxn, Encode(txn)} : Request{kFirnBatch, Encode(batch)};
  }

  bool Found(grpc::ByteBuffer& response) const {
    return etcd_ ? Decode<etcdserverpb::RangeResponse>(response).count() > 0
                 : Decode<v1::GetResponse>(response).found();
  }

 private:
  std::string Key(std::uint64_t number) const {
    std::string key(plan_.key_bytes, '0');
    WriteDigits(number, key.data(), key.data() + key.size());
    return key;
  }
  void SetEntry(auto& put, std::uint64_t key) {
    const std::uint64_t prefix = random_.Next();
    std::memcpy(value_.data(), &prefix, std::min(value_.size(), sizeof prefix));
    put.set_key(Key(key));
    put.set_value(value_);
  }
  template <typename Message>
  Request Get(const std::string& method, std::uint64_t key) const {
    Message get;
    get.set_key(Key(key));
    return {method, Encode(get)};
  }
  template <typename Message>
  Request Put(const std::string& method, std::uint64_t key) {
    Message put;
    SetEntry(put, key);
    return {method, Encode(put)};
  }
  // Puts the key if it exists and otherwise reads it, like a Kubernetes update.
  Request Update(std::uint64_t key) {
    etcdserverpb::TxnRequest txn;
    auto& exists = *txn.add_compare();
    exists.set_target(etcdserverpb::Compare::MOD);
    exists.set_result(etcdserverpb::Compare::GREATER);
    exists.set_key(Key(key));
    exists.set_mod_revision(0);
    SetEntry(*txn.add_success()->mutable_request_put(), key);
    txn.add_failure()->mutable_request_range()->set_key(exists.key());
    return {kEtcdTxn, Encode(txn)};
  }
  Request NextPage(std::uint64_t& listed) const {
    etcdserverpb::RangeRequest range;
    range.set_key(listed == 0 ? Key(0) : Key(listed - 1) + '\0');
    range.set_range_end(std::string(1, '\0'));
    range.set_limit(kPageKeys);
    listed = listed + kPageKeys < plan_.keys ? listed + kPageKeys : 0;
    return {kEtcdRange, Encode(range)};
  }

  const LoadPlan& plan_;
  const bool etcd_;
  KeyChooser keys_;
  Random random_;
  std::string value_;
  std::uint64_t stride_;
};

// Sends unary requests from background threads. In an open loop, latency counts from the scheduled
// time to avoid coordinated omission. A Load runs once.
class Load {
 public:
  explicit Load(LoadPlan plan) : plan_(std::move(plan)) {
    const std::size_t threads = std::min({plan_.threads, plan_.concurrency, plan_.connections});
    for (std::uint64_t seed = plan_.seed; workers_.size() < threads;) {
      workers_.emplace_back(plan_, SplitMix64(seed));
    }
    for (std::size_t i = 0; i < plan_.concurrency; ++i) {
      Worker& worker = workers_[i % threads];
      worker.idle.push_back(&worker.calls.emplace_back());
    }
    for (std::size_t i = 0; i < plan_.connections; ++i) {
      const std::string& address = plan_.addresses[i % plan_.addresses.size()];
      const auto channel = Connection(address);
      Require(plan_.wait_for_ready || channel->WaitForConnected(After(10s)),
              "cannot connect to " + address);
      workers_[i % threads].stubs.emplace_back(channel);
    }
  }

  void Start() {
    for (Worker& worker : workers_) {
      threads_.emplace_back([this, &worker](const std::stop_token& stop) { Run(worker, stop); });
    }
  }
  void SetRecording(bool on) { recording_ = on; }
  std::uint64_t succeeded() const { return succeeded_; }
  std::uint64_t completed() const { return succeeded_ + failed_; }

  void Mark(SteadyClock::time_point time) { mark_ = time; }
  // Returns the time from the mark to the first success of a request that was sent after it, or 0.
  double recovery_ms() const { return recovery_ms_; }

  // Cancels the requests in flight.
  LoadResult Stop() {
    threads_.clear();
    LoadResult total;
    for (const Worker& worker : workers_) {
      total.latencies.Merge(worker.latencies);
      total.missing += worker.missing;
      for (const auto& [code, count] : worker.errors) {
        total.errors[StatusName(code)] += count;
      }
    }
    return total;
  }

 private:
  // Each thread has its own state, so it takes no lock between requests.
  struct Worker {
    Worker(const LoadPlan& plan, std::uint64_t seed) : requests(plan, seed) {}

    RequestMaker requests;
    grpc::CompletionQueue queue;
    std::deque<grpc::GenericStub> stubs;
    std::deque<Call> calls;
    std::vector<Call*> idle;
    std::deque<Call*> backoff;
    std::uint64_t started = 0;
    Histogram latencies;
    std::map<int, std::uint64_t> errors;
    std::uint64_t missing = 0;
  };

  void Run(Worker& worker, const std::stop_token& stop) {
    const double rate = Divide(plan_.rate, workers_.size());
    for (const auto start = SteadyClock::now(); !stop.stop_requested();) {
      const auto now = SteadyClock::now();
      for (; !worker.backoff.empty() && worker.backoff[0]->due <= now; worker.backoff.pop_front()) {
        worker.idle.push_back(worker.backoff[0]);
      }
      for (; !worker.idle.empty(); worker.idle.pop_back()) {
        Call& call = *worker.idle.back();
        call.sent = call.due = now;
        if (rate > 0) {
          call.due = start + 1ms * static_cast<std::int64_t>(Divide(worker.started * 1000, rate));
        }
        if (call.due > now || !Send(worker, call)) {
          break;
        }
      }
      void* tag = nullptr;
      bool ok = false;
      const auto wait = worker.idle.empty() && worker.backoff.empty() ? 10ms : 1ms;
      if (worker.queue.AsyncNext(&tag, &ok, After(wait)) == grpc::CompletionQueue::GOT_EVENT) {
        Complete(worker, *static_cast<Call*>(tag));
      }
    }
    for (Call& call : worker.calls) {
      if (call.context) {
        call.context->TryCancel();
      }
    }
    Drain(worker.queue);
  }

  // Returns false if a fill has no keys left.
  bool Send(Worker& worker, Call& call) {
    const bool fills = plan_.workload == "fill";
    const std::uint64_t key = fills ? next_fill_.fetch_add(plan_.batch) : 0;
    if (key >= plan_.keys) {
      return false;
    }
    const Request request =
        fills ? worker.requests.Batch(key, std::min(plan_.batch, plan_.keys - key), 1)
              : worker.requests.Next(call);
    call.context.emplace().set_deadline(After(1s * plan_.timeout_seconds));
    call.context->set_wait_for_ready(plan_.wait_for_ready);
    call.Start(worker.stubs[worker.started++ % worker.stubs.size()], request, worker.queue);
    return true;
  }

  void Complete(Worker& worker, Call& call) {
    const auto now = SteadyClock::now();
    if (!call.status.ok()) {
      if (recording_) {
        ++worker.errors[call.status.error_code()];
        ++failed_;
      }
      call.due = now + 2ms;
      worker.backoff.push_back(&call);
      return;
    }
    if (double unset = 0; call.sent >= mark_.load()) {
      recovery_ms_.compare_exchange_strong(unset, Micros(now - mark_.load()) / 1e3);
    }
    if (recording_) {
      worker.latencies.Add(now - call.due);
      worker.missing += call.is_get && !worker.requests.Found(call.response) ? 1 : 0;
      ++succeeded_;
    }
    worker.idle.push_back(&call);
  }

  const LoadPlan plan_;
  std::atomic<bool> recording_ = false;
  std::atomic<std::uint64_t> succeeded_ = 0;
  std::atomic<std::uint64_t> failed_ = 0;
  std::atomic<std::uint64_t> next_fill_ = 0;
  std::atomic<SteadyClock::time_point> mark_ = SteadyClock::time_point::max();
  std::atomic<double> recovery_ms_ = 0;
  std::deque<Worker> workers_;
  std::vector<std::jthread> threads_;
};

// One writer and many etcd watchers of one key. Each put waits until all watchers have received it.
class WatchLoad {
 public:
  WatchLoad(const std::string& address, std::size_t watchers)
      : watchers_(watchers), pending_(watchers), writer_(Connection(address)) {
    for (std::size_t left = watchers; left > 0; left -= streams_.back().to_create) {
      Stream& stream = streams_.emplace_back();
      stream.to_create = std::min<std::size_t>(left, 100);
      stream.call = grpc::GenericStub(Connection(address))
                        .PrepareCall(&stream.context, "/etcdserverpb.Watch/Watch", &queue_);
      stream.call->StartCall(&stream.to_create);
    }
  }
  ~WatchLoad() {
    for (Stream& stream : streams_) {
      stream.context.TryCancel();
    }
    if (put_.context) {
      put_.context->TryCancel();
    }
    Drain(queue_);
  }

  LoadResult Run(double seconds, std::size_t value_bytes) {
    AwaitPending();  // The first call waits for the watches to be created.
    LoadResult result;
    for (const auto start = SteadyClock::now(); SecondsSince(start) < seconds;) {
      etcdserverpb::PutRequest put;
      put.set_key(kKey);
      put.set_value(std::to_string(++puts_) + std::string(value_bytes, '.'));
      const auto sent = SteadyClock::now();
      put_.context.emplace();
      put_.Start(writer_, {kEtcdPut, Encode(put)}, queue_);
      pending_ = watchers_ + 1;
      AwaitPending();
      result.latencies.Add(SteadyClock::now() - sent);
    }
    return result;
  }

 private:
  struct Stream {
    grpc::ClientContext context;
    std::unique_ptr<grpc::GenericClientAsyncReaderWriter> call;
    grpc::ByteBuffer response;  // Its address tags reads.
    std::size_t to_create = 0;  // Its address tags writes.
    bool reading = false;
  };

  void AwaitPending() {
    for (const auto deadline = After(60s); pending_ > 0;) {
      void* tag = nullptr;
      bool ok = false;
      if (queue_.AsyncNext(&tag, &ok, deadline) != grpc::CompletionQueue::GOT_EVENT || !ok) {
        throw std::runtime_error("a watch stream ended or timed out with " +
                                 std::to_string(pending_) + " responses outstanding");
      }
      if (tag == &put_) {
        Require(put_.status.ok(), "a watched put failed: " + put_.status.error_message());
        --pending_;
      } else {
        OnStreamEvent(tag);
      }
    }
  }

  void OnStreamEvent(void* tag) {
    Stream& stream = *std::ranges::find_if(
        streams_, [&](Stream& one) { return tag == &one.response || tag == &one.to_create; });
    if (tag == &stream.response) {
      const auto response = Decode<etcdserverpb::WatchResponse>(stream.response);
      pending_ -= static_cast<std::size_t>(response.created() ? 1 : response.events_size());
      stream.reading = false;
    } else if (stream.to_create > 0) {
      --stream.to_create;
      etcdserverpb::WatchRequest request;
      request.mutable_create_request()->set_key(kKey);
      stream.call->Write(Encode(request), &stream.to_create);
    }
    if (!std::exchange(stream.reading, true)) {
      stream.call->Read(&stream.response, &stream.response);
    }
  }

  static constexpr const char* kKey = "watched";
  const std::size_t watchers_;
  std::size_t pending_;  // Outstanding watch creations, events and put responses.
  std::uint64_t puts_ = 0;
  grpc::CompletionQueue queue_;
  grpc::GenericStub writer_;
  std::deque<Stream> streams_;
  Call put_;
};

}  // namespace firn::bench
