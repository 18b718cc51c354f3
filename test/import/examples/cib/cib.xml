<!-- An issue tracker: MariaDB on DRBD, the application on the other node if possible, IPMI fencing. -->
<cib crm_feature_set="3.16.2" validate-with="pacemaker-3.9" epoch="41" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="options-name" name="cluster-name" value="tracker"/>
        <nvpair id="options-stonith" name="stonith-enabled" value="true"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="alice"/>
      <node id="2" uname="bob"/>
    </nodes>
    <resources>
      <primitive id="fence-bob" class="stonith" type="fence_ipmilan">
        <instance_attributes id="fence-bob-params">
          <nvpair id="fence-bob-ip" name="ip" value="198.51.100.2"/>
          <nvpair id="fence-bob-password" name="password" value="hunter2"/>
          <nvpair id="fence-bob-hosts" name="pcmk_host_list" value="bob"/>
        </instance_attributes>
      </primitive>
      <clone id="disk-clone">
        <meta_attributes id="disk-meta">
          <nvpair id="disk-promotable" name="promotable" value="true"/>
          <nvpair id="disk-notify" name="notify" value="true"/>
        </meta_attributes>
        <primitive id="disk" class="ocf" provider="linbit" type="drbd">
          <instance_attributes id="disk-params">
            <nvpair id="disk-resource" name="drbd_resource" value="tracker"/>
          </instance_attributes>
        </primitive>
      </clone>
      <group id="database">
        <primitive id="db-fs" class="ocf" provider="heartbeat" type="Filesystem">
          <instance_attributes id="db-fs-params">
            <nvpair id="db-fs-device" name="device" value="/dev/drbd3"/>
            <nvpair id="db-fs-directory" name="directory" value="/srv/mariadb"/>
            <nvpair id="db-fs-fstype" name="fstype" value="xfs"/>
          </instance_attributes>
        </primitive>
        <primitive id="db-ip" class="ocf" provider="heartbeat" type="IPaddr2">
          <instance_attributes id="db-ip-params">
            <nvpair id="db-ip-ip" name="ip" value="192.0.2.30"/>
            <nvpair id="db-ip-netmask" name="cidr_netmask" value="24"/>
          </instance_attributes>
        </primitive>
        <primitive id="mariadb" class="systemd" type="mariadb">
          <operations>
            <op id="mariadb-start" name="start" interval="0s" timeout="300s"/>
            <op id="mariadb-monitor" name="monitor" interval="15s"/>
          </operations>
        </primitive>
      </group>
      <primitive id="redmine" class="systemd" type="redmine">
        <meta_attributes id="redmine-meta">
          <nvpair id="redmine-threshold" name="migration-threshold" value="1"/>
        </meta_attributes>
      </primitive>
    </resources>
    <constraints>
      <rsc_location id="database-on-bob" rsc="database" node="bob" score="50"/>
      <rsc_colocation id="on-primary" rsc="database" with-rsc="disk-clone" with-rsc-role="Promoted" score="INFINITY"/>
      <rsc_colocation id="spread" rsc="redmine" with-rsc="database" score="-50"/>
      <rsc_order id="disk-first" first="disk-clone" first-action="promote" then="database" then-action="start"/>
      <rsc_order id="database-first" first="database" then="redmine" kind="Mandatory"/>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="defaults">
        <nvpair id="defaults-stickiness" name="resource-stickiness" value="100"/>
      </meta_attributes>
    </rsc_defaults>
  </configuration>
  <status/>
</cib>
