import Base
import RangeAPI

/// Declares shared groups. A declared group has a route of its own among those of its members. That
/// route makes publishers send every message to the group's queue, and exists without members.
extension InboxMachine {
    func declareGroup(
        _ name: SessionName, _ new: GroupDeclaration, _ position: ApplyPosition,
        _ output: MachineOutput
    ) {
        guard version.hasDeclaredGroups, InboxKeys.isDeclarableGroup(name.clientID),
            version.hasGroupFailures || new.deliveriesMax == 0
        else {
            return output.result.append(status: .malformed)
        }
        output.result.append(status: .ok)
        let known = find(name)
        let declared = (known < 0 ? nil : extras(known).group.declared) ?? DeclaredGroup()
        guard new.revision > declared.declaration.revision,
            known < 0 || extras(known).intents.isEmpty
        else { return }
        let index = openGroup(name, position)
        declared.replace(with: new, nextSequence: sessions[index].pointee.nextSequence, at: time)
        extras(index).group.declared = declared
        putDeclaration(declared, of: index, output)
        if new.isWithdrawn || new.keepsWithoutMembers { stopAwaitingMembers(index) }
        setFilters(
            new.isWithdrawn ? [] : [Array(name.clientID.dropFirst())],
            options: collectsMessages(index) ? 1 : 0,
            of: index, removesOthers: true, output)
        putMeta(index, output)
        putCounters(index, output)
        schedule(index)
        guard !extras(index).group.members.isEmpty else {
            return lastMemberLeft(index, position, output)
        }
        sessions[index].pointee.leases?.setDeliveriesMax(Int(new.deliveriesMax))
        dispatchGroup(index, output)
    }

    func forgetDeclarationRevision(of index: Int32, _ output: MachineOutput) {
        guard let declared = sessions[index].pointee.extras?.group.declared else { return }
        declared.forgetRevision()
        putDeclaration(declared, of: index, output)
    }

    private func putDeclaration(_ declared: DeclaredGroup, of index: Int32, _ output: MachineOutput)
    {
        beginKey(index, .declaration)
        beginValue()
        declared.encode(into: &value)
        put(output)
    }

    func removeWithdrawnDeclaration(_ index: Int32, _ output: MachineOutput) {
        guard
            sessions[index].pointee.extras?.group.declared?.removalTime ?? .max <= time.milliseconds
        else { return }
        beginKey(index, .declaration)
        delete(output)
        extras(index).group.declared = nil
    }

    func declaration(of name: SessionName, _ ticket: QueryTicket, _ output: MachineOutput) {
        let index = find(name)
        let extras = index < 0 ? nil : sessions[index].pointee.extras
        output.respond(ticket) { writer in
            writer.append(status: .ok)
            writer.append(
                bigEndian: extras?.intents.isEmpty == true
                    ? extras?.group.declared?.declaration.revision ?? 0 : 0)
        }
    }
}
