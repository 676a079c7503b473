"""Runs moto's server, corrected where moto 5.1.22 differs from what EC2 documents.

The corrections are inside the server, so that it still checks the signature and the rights of every request.
"""

import threading

from moto.ec2.exceptions import EC2ClientError
from moto.ec2.models.elastic_network_interfaces import NetworkInterface
from moto.ec2.responses.elastic_network_interfaces import ElasticNetworkInterfaces
from moto.ec2.responses.route_tables import RouteTables
from moto.server import main

ADDRESS_FILTER = "addresses.private-ip-address"

moto_replace_route = RouteTables.replace_route
moto_get_filter_value = NetworkInterface.get_filter_value
moto_assign = ElasticNetworkInterfaces.assign_private_ip_addresses
moto_describe = ElasticNetworkInterfaces.describe_network_interfaces

lock = threading.Lock()
pending_moves = {}  # (VPC, address): (former interface, new interface)


def replace_route(self):
    """moto carries out a dry run."""
    self.error_on_dryrun()
    return moto_replace_route(self)


def get_filter_value(self, name, method_name=None):
    """moto's filter finds only primary addresses."""
    if name == ADDRESS_FILTER:
        return [address["PrivateIpAddress"] for address in self.private_ip_addresses]
    return moto_get_filter_value(self, name, method_name)


def assign(self):
    """moto leaves a reassigned address on both interfaces. EC2 moves it, asynchronously, and only if the request allows it."""
    backend = self.ec2_backend
    target = backend.get_network_interface(self._get_param("NetworkInterfaceId"))
    vpc = target.subnet.vpc_id
    (address,) = self._get_param("PrivateIpAddresses")
    with lock:
        holders = backend.get_all_network_interfaces(filters={"vpc-id": [vpc], ADDRESS_FILTER: [address]})
        if holders and not self._get_param("AllowReassignment"):
            raise EC2ClientError("InvalidParameterValue", f"{address} is assigned, and may not move")
        answer = moto_assign(self)
        if holders:
            if holders[0] is not target:
                backend.unassign_private_ip_addresses(target.id, [address])
            pending_moves[vpc, address] = holders[0], target
        return answer


def describe(self):
    """Completes a move after one search for the address has still found the former holder."""
    with lock:
        answer = moto_describe(self)
        if ADDRESS_FILTER in self._filters_from_querystring():
            for (_, address), (former, target) in pending_moves.items():
                self.ec2_backend.unassign_private_ip_addresses(former.id, [address])
                self.ec2_backend.assign_private_ip_addresses(target.id, [address])
            pending_moves.clear()
        return answer


RouteTables.replace_route = replace_route
NetworkInterface.get_filter_value = get_filter_value
ElasticNetworkInterfaces.assign_private_ip_addresses = assign
ElasticNetworkInterfaces.describe_network_interfaces = describe
main()
