// SPDX-License-Identifier: Apache-2.0
#include "net/tls/certificate_policies.h"

#include <openssl/err.h>
#include <openssl/x509_vfy.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>

namespace firn::net {

namespace {

using PolicySet = std::set<std::string, std::less<>>;  // Encoded object IDs.
constexpr std::string_view kAnyPolicy("\x55\x1d\x20\x00", 4);

// How many more certificates may follow before each restriction begins.
struct PolicyCounts {
  std::int64_t until_required = INT64_MAX;
  std::int64_t until_no_mapping = INT64_MAX;
  std::int64_t until_no_any_policy = INT64_MAX;
};

struct PolicyExtensions {
  PolicySet policies;
  std::multimap<std::string, std::string> mappings;  // From the issuer's policy to the subject's.
  PolicyCounts counts;
};

std::string_view ViewOfDer(const unsigned char* bytes, std::size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
}

std::string EncodedId(const ASN1_OBJECT* id) {
  return std::string(ViewOfDer(OBJ_get0_data(id), OBJ_length(id)));
}

// Returns null unless `bytes` starts with a value in DER. OpenSSL alone also accepts BER.
template <typename Value>
std::shared_ptr<Value> DecodeDer(const ASN1_STRING& bytes, const ASN1_ITEM* type) {
  const unsigned char* const begin = ASN1_STRING_get0_data(&bytes);
  const unsigned char* end = begin;
  const std::shared_ptr<ASN1_VALUE> value(
      ASN1_item_d2i(nullptr, &end, ASN1_STRING_length(&bytes), type),
      [type](ASN1_VALUE* decoded) { ASN1_item_free(decoded, type); });
  unsigned char* der = nullptr;
  const int size = value == nullptr ? 0 : ASN1_item_i2d(value.get(), &der, type);
  const bool is_der = size > 0 && std::equal(begin, end, der, der + size);
  OPENSSL_free(der);
  return is_der ? std::reinterpret_pointer_cast<Value>(value) : nullptr;
}

// Qualifiers decide nothing, and some authorities encode them wrongly, so they stay undecoded.
bool ReadPolicies(const ASN1_STRING& bytes, PolicyExtensions& out) {
  const ASN1_ITEM* const sequence = ASN1_ITEM_rptr(ASN1_SEQUENCE_ANY);
  const auto list = DecodeDer<ASN1_SEQUENCE_ANY>(bytes, sequence);
  for (int i = 0; i < sk_ASN1_TYPE_num(list.get()); ++i) {
    const ASN1_TYPE& policy = *sk_ASN1_TYPE_value(list.get(), i);
    const auto fields = policy.type == V_ASN1_SEQUENCE
                            ? DecodeDer<ASN1_SEQUENCE_ANY>(*policy.value.sequence, sequence)
                            : nullptr;
    const ASN1_TYPE* const id = sk_ASN1_TYPE_value(fields.get(), 0);
    if (id == nullptr || id->type != V_ASN1_OBJECT ||
        !out.policies.insert(EncodedId(id->value.object)).second) {
      return false;
    }
  }
  return list != nullptr;
}

bool ReadPolicyMappings(const ASN1_STRING& bytes, PolicyExtensions& out) {
  const auto list = DecodeDer<POLICY_MAPPINGS>(bytes, ASN1_ITEM_rptr(POLICY_MAPPINGS));
  for (int i = 0; i < sk_POLICY_MAPPING_num(list.get()); ++i) {
    const POLICY_MAPPING& each = *sk_POLICY_MAPPING_value(list.get(), i);
    out.mappings.emplace(EncodedId(each.issuerDomainPolicy), EncodedId(each.subjectDomainPolicy));
  }
  return list != nullptr;
}

bool ReadPolicyCount(const ASN1_INTEGER* optional, std::int64_t& count) {
  return optional == nullptr || (ASN1_INTEGER_get_int64(&count, optional) == 1 && count >= 0);
}

bool ReadPolicyConstraints(const ASN1_STRING& bytes, PolicyExtensions& out) {
  const auto constraints = DecodeDer<POLICY_CONSTRAINTS>(bytes, ASN1_ITEM_rptr(POLICY_CONSTRAINTS));
  return constraints != nullptr &&
         ReadPolicyCount(constraints->requireExplicitPolicy, out.counts.until_required) &&
         ReadPolicyCount(constraints->inhibitPolicyMapping, out.counts.until_no_mapping);
}

bool ReadInhibitAnyPolicy(const ASN1_STRING& bytes, PolicyExtensions& out) {
  const auto count = DecodeDer<ASN1_INTEGER>(bytes, ASN1_ITEM_rptr(ASN1_INTEGER));
  return count != nullptr && ReadPolicyCount(count.get(), out.counts.until_no_any_policy);
}

// Returns false if one of them is malformed or repeated.
bool ReadPolicyExtensions(const X509& certificate, PolicyExtensions& out) {
  const auto read = [&](int nid, bool (*decode)(const ASN1_STRING&, PolicyExtensions&)) {
    const int at = X509_get_ext_by_NID(&certificate, nid, -1);
    return at < 0 || (X509_get_ext_by_NID(&certificate, nid, at) < 0 &&
                      decode(*X509_EXTENSION_get_data(X509_get_ext(&certificate, at)), out));
  };
  ERR_set_mark();
  const bool is_valid = read(NID_certificate_policies, ReadPolicies) &&
                        read(NID_policy_mappings, ReadPolicyMappings) &&
                        read(NID_policy_constraints, ReadPolicyConstraints) &&
                        read(NID_inhibit_any_policy, ReadInhibitAnyPolicy);
  ERR_pop_to_mark();
  return is_valid;
}

// Compares bytes, as Go does. OpenSSL ignores case and the type of string.
bool IsSelfIssued(const X509& certificate) {
  const auto encoded = [](const X509_NAME* name) {
    const unsigned char* bytes = nullptr;
    std::size_t size = 0;
    X509_NAME_get0_der(name, &bytes, &size);
    return ViewOfDer(bytes, size);
  };
  return encoded(X509_get_subject_name(&certificate)) ==
         encoded(X509_get_issuer_name(&certificate));
}

// Follows a chain downwards. Any policy is acceptable, so of the RFC's tree only the policies that
// its deepest nodes expect matter.
class PolicyPath {
 public:
  // Returns false for a mapping from or to anyPolicy.
  bool AddAuthority(const PolicyExtensions& authority, bool is_self_issued) {
    const PolicySet valid = ValidPolicies(authority, is_self_issued);
    expected_ = valid;
    std::erase_if(expected_, [&](const auto& each) { return authority.mappings.contains(each); });
    for (const auto& [from, to] : authority.mappings) {
      if (from == kAnyPolicy || to == kAnyPolicy) {
        return false;
      }
      if (counts_.until_no_mapping > 0 && Covers(valid, from)) {
        expected_.insert(to);
      }
    }
    for (const auto count : {&PolicyCounts::until_required, &PolicyCounts::until_no_mapping,
                             &PolicyCounts::until_no_any_policy}) {
      counts_.*count = std::min(counts_.*count - (is_self_issued ? 0 : 1), authority.counts.*count);
    }
    return true;
  }

  bool Admits(const PolicyExtensions& leaf) const {
    return (counts_.until_required > 1 && leaf.counts.until_required > 0) ||
           !ValidPolicies(leaf, false).empty();
  }

 private:
  static bool Covers(const PolicySet& set, const std::string& policy) {
    return set.contains(policy) || set.contains(kAnyPolicy);
  }

  PolicySet ValidPolicies(const PolicyExtensions& next, bool is_self_issued_authority) const {
    PolicySet valid;
    for (const std::string& policy : next.policies) {
      if (policy != kAnyPolicy && Covers(expected_, policy)) {
        valid.insert(policy);
      }
    }
    if (next.policies.contains(kAnyPolicy) &&
        (counts_.until_no_any_policy > 0 || is_self_issued_authority)) {
      valid.insert(expected_.begin(), expected_.end());
    }
    return valid;
  }

  PolicySet expected_{std::string(kAnyPolicy)};
  PolicyCounts counts_;
};

}  // namespace

int CheckCertificatePolicies(const STACK_OF(X509) & chain) {
  const int trusted = sk_X509_num(&chain) - 1;
  if (PolicyExtensions unused; !ReadPolicyExtensions(*sk_X509_value(&chain, trusted), unused)) {
    return X509_V_ERR_INVALID_POLICY_EXTENSION;
  }
  PolicyPath path;
  for (int i = trusted - 1; i >= 0; --i) {
    const X509& each = *sk_X509_value(&chain, i);
    PolicyExtensions extensions;
    if (!ReadPolicyExtensions(each, extensions) ||
        (i > 0 && !path.AddAuthority(extensions, IsSelfIssued(each)))) {
      return X509_V_ERR_INVALID_POLICY_EXTENSION;
    }
    if (i == 0 && !path.Admits(extensions)) {
      return X509_V_ERR_NO_EXPLICIT_POLICY;
    }
  }
  return X509_V_OK;
}

}  // namespace firn::net
