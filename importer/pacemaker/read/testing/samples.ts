/** One cluster in each notation. */

export const CIB = `<?xml version="1.0"?>
<cib>
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="p" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <resources>
      <master id="data-clone">
        <meta_attributes id="m"><nvpair id="m1" name="master-max" value="1"/></meta_attributes>
        <primitive id="data" class="ocf" provider="linbit" type="drbd">
          <instance_attributes id="d"><nvpair id="d1" name="drbd_resource" value="r0"/></instance_attributes>
          <operations><op id="o" name="monitor" interval="29s" role="Master"/></operations>
        </primitive>
      </master>
      <group id="web">
        <primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2">
          <instance_attributes id="i"><nvpair id="i1" name="ip" value="192.0.2.10"/></instance_attributes>
        </primitive>
        <primitive id="site" class="ocf" provider="heartbeat" type="apache">
          <instance_attributes id="s"><nvpair id="s1" name="options" value="-D&#32;A&amp;B"/></instance_attributes>
        </primitive>
      </group>
    </resources>
    <constraints>
      <rsc_location id="home" rsc="web" node="alice" score="50"/>
      <rsc_location id="online" rsc="web">
        <rule id="r" score="-INFINITY" boolean-op="or">
          <expression id="e1" attribute="pingd" operation="not_defined"/>
          <expression id="e2" attribute="pingd" operation="lte" value="0"/>
        </rule>
      </rsc_location>
      <rsc_colocation id="with" rsc="web" with-rsc="data-clone" with-rsc-role="Master" score="INFINITY"/>
      <rsc_order id="after" first="data-clone" first-action="promote" then="web" then-action="start"/>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="defaults"><nvpair id="k" name="resource-stickiness" value="100"/></meta_attributes>
    </rsc_defaults>
  </configuration>
  <status/>
</cib>
`;

export const CRMSH = `node 1: alice
primitive data ocf:linbit:drbd \\
  params drbd_resource=r0 \\
  op monitor interval=29s role=Master
primitive ip IPaddr2 ip=192.0.2.10
primitive site apache params options="-D A&B"
ms data-clone data meta master-max=1
group web ip site
location home web 50: alice
location online web \\
  rule $id="r" -inf: not_defined pingd or pingd lte 0
colocation with inf: web data-clone:Master
xml <rsc_order id="after" first="data-clone" first-action="promote" \\
  then="web" then-action="start"/>
property cib-bootstrap-options: \\
  stonith-enabled=false
rsc_defaults $id="defaults" resource-stickiness=100
`;

export const PCS_COMMANDS = `#!/bin/sh
PCS="pcs -f new.xml"
pcs cluster setup --name shop alice bob --start
$PCS property set stonith-enabled=false
$PCS resource defaults update resource-stickiness=100
$PCS resource create data ocf:linbit:drbd drbd_resource=r0 \\
  op monitor interval=29s role=Promoted promotable promoted-max=1
$PCS resource create ip IPaddr2 ip=192.0.2.10 >/dev/null 2>&1
$PCS resource create site apache options='-D A&B' # the site
$PCS resource group add web ip site
$PCS constraint location web prefers alice=50
$PCS -- constraint location web rule score=-INFINITY "not_defined pingd or pingd lte 0"
$PCS constraint colocation add web with master data-clone
$PCS constraint order promote data-clone then web
pcs cluster cib-push new.xml
`;

export const PCS_CONFIG_0_9 = `[root@alice ~]# pcs config
Cluster Name: shop
Corosync Nodes:
 alice bob

Resources:
 Master: data-clone
  Meta Attrs: master-max=1
  Resource: data (class=ocf provider=linbit type=drbd)
   Attributes: drbd_resource=r0
   Operations: monitor interval=29s role=Master (data-monitor-interval-29s)
 Group: web
  Resource: ip (class=ocf provider=heartbeat type=IPaddr2)
   Attributes: ip=192.0.2.10
  Resource: site (class=ocf provider=heartbeat type=apache)
   Attributes: options=-D A&B

Location Constraints:
  Resource: web
    Enabled on: alice (score:50) (id:home)
    Constraint: online
      Rule: score=-INFINITY boolean-op=or  (id:r)
        Expression: not_defined pingd  (id:e1)
        Expression: pingd lte 0  (id:e2)
Ordering Constraints:
  promote data-clone then start web (kind:Mandatory) (id:after)
Colocation Constraints:
  web with data-clone (score:INFINITY) (rsc-role:Started) (with-rsc-role:Master) (id:with)

Resources Defaults:
 resource-stickiness: 100
Operations Defaults:
 No defaults set

Cluster Properties:
 stonith-enabled: false
`;

export const PCS_CONFIG_0_12 = `Resources:
  Clone: data-clone
    Meta Attributes: data-clone-meta_attributes
      promotable=true
      promoted-max=1
    Resource: data (class=ocf provider=linbit type=drbd)
      Attributes: data-instance_attributes
        drbd_resource=r0
      Operations:
        monitor: data-monitor-interval-29s
          interval=29s role=Promoted
  Group: web
    Resource: ip (class=ocf provider=heartbeat type=IPaddr2)
      Attributes: ip-instance_attributes
        ip=192.0.2.10
    Resource: site (class=ocf provider=heartbeat type=apache)
      Attributes: site-instance_attributes
        options="-D A&B"

Location Constraints:
  resource 'web' prefers node 'alice' with score 50 (id: home)
  resource 'web' (id: online)
    Rules:
      Rule: boolean-op=or score=-INFINITY (id: r)
        Expression: not_defined pingd (id: e1)
        Expression: pingd lte 0 (id: e2)
Colocation Set Constraints:
  Set Constraint: with
    score=INFINITY
    Resource Set: one
      Resources: 'web'
    Resource Set: two
      Resources: 'data-clone'
      role=Promoted
Order Constraints:
  promote resource 'data-clone' then start resource 'web' (id: after)
    kind=Mandatory

Resources Defaults:
  Meta Attrs: defaults
    resource-stickiness=100

Cluster Properties: cib-bootstrap-options
  stonith-enabled=false
`;
