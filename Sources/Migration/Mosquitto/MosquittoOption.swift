import Policy

/// One line `NAME VALUE` of a mosquitto.conf.
struct MosquittoOption {
    let name: String
    let value: String
    let line: TextLine
}
