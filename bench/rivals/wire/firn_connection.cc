// SPDX-License-Identifier: Apache-2.0
//
// firn.v1.KVService. Each connection opens a session, and each write has a request ID.
#include <protozero/pbf_reader.hpp>
#include <protozero/pbf_writer.hpp>

#include "rivals/wire/grpc_connection.h"

namespace firn::bench {
namespace {

using protozero::pbf_reader;
using protozero::pbf_tag_type;
using protozero::pbf_writer;

// The field numbers of proto/firn/v1/kv.proto.
constexpr pbf_tag_type kKeyField = 1, kValueField = 2;
constexpr pbf_tag_type kStartField = 1, kEndField = 2;
constexpr pbf_tag_type kSessionField = 1, kSequenceField = 2;
constexpr pbf_tag_type kPutIdField = 3, kBatchIdField = 2;
constexpr pbf_tag_type kListField = 1;  // Operations, results or entries.
constexpr pbf_tag_type kPutOperationField = 1;
constexpr pbf_tag_type kRevisionField = 1;

void WriteBytes(pbf_writer& message, pbf_tag_type field, std::string_view bytes) {
  message.add_bytes(field, bytes.data(), bytes.size());
}

std::string_view FindBytes(pbf_reader message, pbf_tag_type field) {
  const auto bytes = message.next(field) ? message.get_view() : protozero::data_view();
  return {bytes.data(), bytes.size()};
}

class FirnConnection final : public GrpcConnection {
 public:
  FirnConnection(Socket socket, const RecordModel& model)
      : GrpcConnection(std::move(socket), model) {
    WireCall call;
    StartCall(call, "/firn.v1.KVService/OpenSession", "");
    this->socket().Flush();
    for (Calls finished; finished.empty(); this->socket().Flush()) {
      Receive(finished);
    }
  }

  void Send(WireCall& call) override {
    request_.clear();
    pbf_writer request(request_);
    const char* path = call.method == kPut ? EncodeWrite(call, request) : EncodeRead(call, request);
    StartCall(call, path, request_);
  }

 private:
  using enum WireCall::Method;

  // These two return the method's path.
  const char* EncodeRead(const WireCall& call, pbf_writer& request) const {
    if (call.method == kScan) {
      WriteBytes(request, kStartField, model().Key(0));
      WriteBytes(request, kEndField, model().Key(model().size()));
      return "/firn.v1.KVService/ScanStream";
    }
    for (const std::size_t record : call.records) {
      WriteBytes(request, kKeyField, model().Key(record));
    }
    return call.records.size() > 1 ? "/firn.v1.KVService/MultiGet" : "/firn.v1.KVService/Get";
  }
  const char* EncodeWrite(const WireCall& call, pbf_writer& request) {
    const bool is_batch = call.records.size() > 1;
    if (is_batch) {
      for (const std::size_t record : call.records) {
        pbf_writer operation(request, kListField);
        pbf_writer put(operation, kPutOperationField);
        EncodeRecord(record, put);
      }
    } else {
      EncodeRecord(call.records[0], request);
    }
    pbf_writer id(request, is_batch ? kBatchIdField : kPutIdField);
    id.add_uint64(kSessionField, session_);
    id.add_uint64(kSequenceField, ++sequence_);
    return is_batch ? "/firn.v1.KVService/BatchWrite" : "/firn.v1.KVService/Put";
  }

  void EncodeRecord(std::size_t record, pbf_writer& put) const {
    WriteBytes(put, kKeyField, model().Key(record));
    WriteBytes(put, kValueField, model().Value(record));
  }

  void OnResponse(WireCall& call, std::string_view bytes) override {
    pbf_reader response(bytes.data(), bytes.size());
    if (session_ == 0) {
      Expect(response.next(kSessionField), "the server opened no session");
      session_ = response.get_uint64();
    } else if (call.method == kPut) {
      Expect(response.next(kRevisionField), "a write has no revision");
    } else if (call.records.size() == 1) {
      CheckNextValue(call, FindBytes(response, kValueField));
    } else {
      while (response.next(kListField)) {
        const pbf_reader item = response.get_message();
        const std::string_view value = FindBytes(item, kValueField);
        call.method == kScan ? CheckNextEntry(call, FindBytes(item, kKeyField), value)
                             : CheckNextValue(call, value);
      }
    }
  }

  std::uint64_t session_ = 0;
  std::uint64_t sequence_ = 0;
  std::string request_;
};

}  // namespace

std::unique_ptr<WireConnection> MakeFirnConnection(Socket socket, const RecordModel& model) {
  return std::make_unique<FirnConnection>(std::move(socket), model);
}

}  // namespace firn::bench
