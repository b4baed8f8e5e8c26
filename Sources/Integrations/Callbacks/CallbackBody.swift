import Policy

/// The JSON object of a callback request. Equal requests have equal bytes, which key the cache.
typealias CallbackBody = JSONObjectWriter
