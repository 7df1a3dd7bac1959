// SPDX-License-Identifier: Apache-2.0
//
// Messages and errors of etcd's API as JSON, in the words of etcd's own gateway.
#pragma once

#include <google/protobuf/message.h>

#include <string>
#include <string_view>

#include "rpc/wire_format.h"
#include "server/http/http_message.h"

namespace firn::server {

std::string ToJson(const google::protobuf::Message& message);
// No text is an empty object.
RpcStatus FromJson(std::string_view json, google::protobuf::Message& message);
// A text as JSON has it, with its quotes.
std::string Quoted(const std::string& text);

HttpResponse Failure(const RpcStatus& status);
// As the last line of a stream.
std::string StreamFailure(const RpcStatus& status);

// The next object of a body that has several, one after another; empty: there is none.
std::string_view TakeObject(std::string_view& text);

}  // namespace firn::server
