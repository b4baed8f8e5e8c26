#!/usr/bin/python3
"""Takes back what a killed process had written and not synced: the second half of unsynced.c.

    undo.py DATA JOURNAL SEED

With each file the disk may have kept some of the first of these writes: all are lost in half of the
cases, otherwise those behind a random one. Where the first lost write replaced bytes, some of its
sectors may have reached the disk. Prints how many writes went.
"""
import os
import random
import struct
import sys

RECORD = struct.Struct("=QQI")
SECTOR = 512


def records(journal):
    with open(journal, "rb") as file:
        bytes = file.read()
    if len(bytes) < 8:
        return
    position = struct.unpack_from("=Q", bytes)[0]
    while position + RECORD.size <= len(bytes):
        offset, size, count = RECORD.unpack_from(bytes, position)
        position += RECORD.size
        if position + count > len(bytes):
            return  # killed before the write itself
        yield offset, size, bytes[position : position + count]
        position += count


def torn(file, offset, before, chance):
    """The bytes at `offset` if a write replaced `before` in only some of the sectors."""
    file.seek(offset)
    mixed = bytearray(file.read(len(before)).ljust(len(before), b"\0"))
    for start in range(-(offset % SECTOR), len(before), SECTOR):
        if chance.random() < 0.5:
            sector = slice(max(start, 0), start + SECTOR)
            mixed[sector] = before[sector]
    return mixed


def main():
    data, journal, seed = sys.argv[1:4]
    chance = random.Random(int(seed))
    lost = files = 0
    for folder, _, names in os.walk(data):
        for name in sorted(names):
            path = os.path.join(folder, name)
            notes = os.path.join(journal, str(os.stat(path).st_ino))
            if not os.path.exists(notes):
                continue
            found = list(records(notes))
            kept = 0 if chance.random() < 0.5 else chance.randint(0, len(found))
            with open(path, "r+b") as file:
                for index in reversed(range(kept, len(found))):
                    offset, size, bytes = found[index]
                    if index == kept and name.endswith(".log"):
                        bytes = torn(file, offset, bytes, chance)
                    file.seek(offset)
                    file.write(bytes)
                    file.truncate(size)
            lost += len(found) - kept
            files += len(found) > kept
    for name in os.listdir(journal):
        os.remove(os.path.join(journal, name))
    print(f"power cut: {lost} writes to {files} files are gone")


if __name__ == "__main__":
    main()
