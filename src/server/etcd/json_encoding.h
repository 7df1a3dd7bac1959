// SPDX-License-Identifier: Apache-2.0
//
// Encodes messages and errors as etcd's JSON gateway does. Pure functions.
#pragma once

#include <google/protobuf/message.h>

#include <string>
#include <string_view>

#include "rpc/http/http_message.h"
#include "rpc/rpc_status.h"

namespace firn::server {

int HttpStatusOf(rpc::RpcCode code);

std::string ToJson(const google::protobuf::Message& message);

// Treats empty input as an empty object.
rpc::RpcStatus FromJson(std::string_view json, google::protobuf::Message& message);

// Clients of etcd 3.5 and earlier read `error`, and in a stream `grpc_code` and `http_code`.
// The tests of etcd 3.4 also depend on the order of the fields.
rpc::HttpResponse JsonFailure(const rpc::RpcStatus& status);

// Formats an error as the last line of a stream.
std::string StreamFailure(const rpc::RpcStatus& status);

// Consumes the next of several concatenated objects, or the rest of `text` if there is none.
std::string_view TakeObject(std::string_view& text);

}  // namespace firn::server
